# Prometheus alerting rules; docs/runbook.md says what to do when one fires. Adapt `job` to your configuration.
groups:
  - name: typed-raft
    rules:
      - alert: NobodyLeads
        # Nodes that are down export nothing, so `up` supplies the 0. Pods that are gone lack even that.
        expr: >-
          (sum by (job) (typed_raft_server_is_leader) or 0 * sum by (job) (up{job="typed-raft"})
          or 0 * sum by (job) (last_over_time(typed_raft_server_is_leader[1d]))) < 1
        for: 15s
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.job }} has no leader: reads and writes fail."}
      - alert: ClusterWasReplaced
        # Nodes that have all lost their volumes have no record of the old cluster, and report the new one as healthy.
        expr: >-
          count by (job) (count by (job, cluster, exported_cluster) (last_over_time(typed_raft_build_info[1d]))) > 1
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.job }} has a new cluster ID: its earlier data may be missing."}
      - alert: NodeIsAway
        expr: up{job="typed-raft"} == 0
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} is down: the cluster tolerates one failure fewer."}
      - alert: ManyLeaderChanges
        expr: max by (job) (increase(typed_raft_server_leader_changes_seen_total[15m])) > 4
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.job }} had more than 4 leader changes in 15 minutes."}
      - alert: PriorityTransferFails
        expr: sum by (job) (increase(typed_raft_server_priority_transfers_failed_total[15m])) > 0
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.job }} could not transfer leadership to its preferred node."}
      - alert: CopyWasRefused
        expr: max by (job) (increase(typed_raft_network_copies_refused_total[15m])) > 0
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.job }} has refused a node that runs from a copy of a member's directory."}
      - alert: RequestsFail
        expr: sum by (job) (rate(typed_raft_clients_requests_failed_total[1m])) > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "Requests to {{ $labels.job }} are failing with UNAVAILABLE or UNKNOWN."}
      - alert: DiskIsSlow
        expr: >-
          histogram_quantile(0.99, sum by (le, job, instance) (rate(typed_raft_disk_sync_duration_seconds_bucket[5m])))
          > 0.2
          or sum by (job, instance) (typed_raft_server_problem{problem="slow_disk"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Disk syncs on {{ $labels.instance }} take more than 0.2 s."}
      - alert: DiskFillsUp
        expr: typed_raft_disk_free_bytes < 2 * typed_raft_disk_data_bytes + 1e9
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} is low on disk space."}
      - alert: MemoryFillsUp
        expr: typed_raft_memory_records_bytes > 0.8 * typed_raft_memory_max_bytes
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Data uses more than 80% of the memory limit on {{ $labels.instance }}."}
      - alert: MemberIsBehind
        # An unknown lag is NaN, which differs from itself. That member has acknowledged none of this leader's entries.
        expr: >-
          typed_raft_server_member_lag_entries > 10000
          or (typed_raft_server_member_lag_entries != typed_raft_server_member_lag_entries
          and on (job, instance) typed_raft_server_proposals_committed_total > 10000)
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Node {{ $labels.member }} lags by more than 10,000 entries and is not catching up."}
      - alert: NoFailureTolerance
        # Clusters of one or two voters never tolerate a failure, so a cause is required too.
        # Free space is no cause there, because some file systems always report 0.
        expr: >-
          max by (job) (typed_raft_cluster_failure_tolerance) == 0
          and (min by (job) (typed_raft_cluster_member_healthy) == 0
          or (min by (job) (typed_raft_disk_free_bytes) < 8e6
          and count by (job) (max by (job, member) (typed_raft_cluster_member_healthy)) > 2)
          or max by (job) (typed_raft_server_problem{problem=~"broken_link|slow_link|slow_disk"}) == 1)
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.job }} cannot lose another node."}
      - alert: MemberIsUnhealthy
        expr: max by (job, member) (typed_raft_cluster_member_healthy) == 0
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "Node {{ $labels.member }} is unreachable, behind, or cannot store writes."}
      - alert: DiskIsFull
        expr: typed_raft_server_problem{problem="disk_full"} == 1
        for: 15s
        labels: {severity: critical}
        annotations: {summary: "The disk of {{ $labels.instance }} is full: the node stores no writes."}
      - alert: StorageIsLost
        expr: typed_raft_server_problem{problem="storage_lost"} == 1
        labels: {severity: critical}
        annotations: {summary: "The data files of {{ $labels.instance }} were deleted or replaced: back it up before it stops."}
      - alert: StorageIsDamaged
        expr: typed_raft_server_problem{problem=~"storage_damaged|scrub_failed"} == 1
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} cannot verify or repair its data files: do not restart it."}
      - alert: StorageWasRepaired
        expr: typed_raft_server_problem{problem=~"repaired_damage|damaged_copy"} == 1
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has repaired damaged data files: check its disk."}
      - alert: DataDiffers
        # A quarantined node has stopped, so its peers report it.
        expr: >-
          typed_raft_server_problem{problem=~"quarantined|data_differs"} == 1
          or max by (job, member) (typed_raft_cluster_member_quarantined) == 1
        for: 15s
        labels: {severity: critical}
        annotations: {summary: "The data of {{ or $labels.instance $labels.member }} differs from that of other nodes."}
      - alert: WritesWereLost
        # The node that has the writes has stopped, so its peers report it.
        expr: max by (job, member) (typed_raft_cluster_member_diverged) == 1
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.job }} has lost committed writes. Keep the data directory of node {{ $labels.member }}: it may be their only copy."}
      - alert: LinkIsBroken
        expr: typed_raft_server_problem{problem="broken_link"} == 1
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} does not reach another running node directly."}
      - alert: LinkIsSlow
        expr: typed_raft_server_problem{problem="slow_link"} == 1
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "A link of {{ $labels.instance }} is too slow for the election timeout."}
      - alert: ClocksDiffer
        expr: max by (job) (abs(typed_raft_network_peer_clock_ahead_seconds)) > 1
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "The clocks of the nodes of {{ $labels.job }} differ by more than a second."}
      - alert: ClassesDiffer
        expr: typed_raft_server_problem{problem="classes_differ"} == 1
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has other replicated classes than the leader."}
      - alert: CertificateExpires
        expr: sum by (job, instance) (typed_raft_server_problem{problem=~"certificate_.+"}) > 0
        labels: {severity: warning}
        annotations: {summary: "The certificate of {{ $labels.instance }} expires soon, or has expired."}
      - alert: ClientLimitReached
        expr: typed_raft_server_problem{problem="client_limit"} == 1
        for: 15s
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} has reached its limit of connections, and refuses new clients."}
      - alert: MethodIsSuspended
        expr: max_over_time(typed_raft_server_problem{problem="method_suspended"}[5m]) == 1
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has refused a method that hung or kept crashing."}
      - alert: TimersFail
        expr: max by (job) (typed_raft_objects_timers{state="failed"}) > 0
        labels: {severity: warning}
        annotations: {summary: "Timers of replicated objects in {{ $labels.job }} have failed for good."}
      - alert: TimersAreLate
        expr: min by (job) (typed_raft_objects_timer_delay_seconds) > 60
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Timers of replicated objects in {{ $labels.job }} are overdue."}
      - alert: ArchiveIsBehind
        # Nodes that have lost their files know of no archive, so an age that has disappeared within a day counts too.
        expr: >-
          min by (job) (typed_raft_archive_age_seconds) > 60
          unless min by (job) (typed_raft_archive_age_seconds) < 60 + max by (job) (typed_raft_archive_interval_seconds)
          or max by (job) (max_over_time(typed_raft_archive_age_seconds[1d]))
          unless min by (job) (typed_raft_archive_age_seconds)
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "The archive of {{ $labels.job }} lacks recent writes."}
      - alert: ArchiveIsNotRestorable
        expr: max by (job) (typed_raft_archive_restorable_since_timestamp_seconds) == 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "The archive of {{ $labels.job }} has no usable base backup."}
      - alert: ArchiveLostHistory
        # Pruning also advances the start of the restorable period, but never to within --keep.
        expr: >-
          max by (job, archive) (typed_raft_archiver_restorable_since_timestamp_seconds)
          > min by (job, archive) (min_over_time((typed_raft_archiver_restorable_since_timestamp_seconds > 0)[6h:1m]))
          and time() - max by (job, archive) (typed_raft_archiver_restorable_since_timestamp_seconds)
          < min by (job, archive) (typed_raft_archiver_keep_seconds)
        labels: {severity: warning}
        annotations: {summary: "The archive {{ $labels.archive }} of {{ $labels.job }} has lost files or has a gap."}

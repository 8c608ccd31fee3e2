# The manual as a site: `make docs` builds it, and `make docs-serve` serves it. See also tools/site/hooks.py.
site_name: Typed Raft
site_description: A replicated key-value store on Raft that speaks the Redis protocol
use_directory_urls: false # so that the site also opens from the file system
hooks: [tools/site/hooks.py]
watch: [README.md, CHANGELOG.md, CONTRIBUTING.md, SECURITY.md, typed_raft, tools/site/site.css]

strict: true
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

nav:
  - Home: index.md
  - Contents: contents.md
  - Tutorials:
      - The store: tutorial-store.md
      - The Raft replica: tutorial-replica.md
      - Your own state machine: tutorial-machine.md
      - Your own class: tutorial-objects.md
  - Guides for applications:
      - connecting.md
      - frameworks.md
      - sentinel.md
      - without-proxy.md
      - python.md
      - objects.md
      - migrating.md
  - Guides for operators:
      - cluster.md
      - deployment.md
      - deploy.md
      - operations.md
      - console.md
      - backups.md
      - upgrading.md
      - runbook.md
  - Guides for students:
      - play.md
      - simulator.md
      - grading.md
      - grading-a-course.md
      - debugging.md
  - Reference for applications:
      - differences.md
      - commands.md
      - errors.md
      - clients.md
      - proxy.md
      - change-feed.md
      - objects-reference.md
      - sessions.md
  - Reference for operators:
      - cli.md
      - settings.md
      - cluster-reference.md
      - backup-reference.md
      - monitoring.md
      - monitoring-reference.md
      - storage.md
      - performance.md
      - benchmarks.md
  - Reference for students:
      - scenarios.md
      - scenario-reference.md
      - reports.md
      - contract.md
      - trail.md
  - API reference: # a hook generates these pages from the docstrings
      - typed_raft: api/typed_raft.md
      - typed_raft.asyncio: api/typed_raft.asyncio.md
      - typed_raft.testing: api/typed_raft.testing.md
      - typed_raft.machine: api/typed_raft.machine.md
      - typed_raft.history: api/typed_raft.history.md
      - typed_raft.actors: api/typed_raft.actors.md
      - typed_raft.messages: api/typed_raft.messages.md
      - typed_raft.replay: api/typed_raft.replay.md
  - Explanation:
      - guarantees.md
      - architecture.md
      - raft.md
      - raft-rules.md
  - Project:
      - security.md
      - contributing.md
      - changelog.md

theme:
  name: material
  font: false # the system's fonts
  icon:
    logo: material/lan
  features:
    - content.code.copy
    - navigation.footer
    - navigation.top
    - search.highlight
    - toc.follow
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      toggle: { icon: material/weather-night, name: Switch to dark mode }
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      toggle: { icon: material/weather-sunny, name: Switch to light mode }
extra_css: [assets/site.css]

markdown_extensions:
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify { kwds: { case: lower } } # the anchors of GitHub
  - pymdownx.highlight:
      pygments_lang_class: true
  - pymdownx.superfences:
      custom_fences:
        - { name: mermaid, class: mermaid, format: !!python/name:pymdownx.superfences.fence_code_format "" }

plugins:
  - search:
      separator: '[\s\-,:!=\[\]()"`/]+|\.(?!\d)' # so that `Lock` finds `typed_raft.Lock`
  - offline
  - mkdocstrings:
      handlers:
        python:
          paths: [.]
          options:
            preload_modules: [actors, audit, kvstore, linearizability, messages, protocol, util]
            extensions: [tools/site/api.py]
            heading_level: 1
            show_root_heading: true
            show_root_members_full_path: false
            show_source: false
            show_if_no_docstring: true
            show_symbol_type_heading: true
            show_symbol_type_toc: true
            filters: public
            members_order: [__all__, source]
            group_by_category: false
            merge_init_into_class: true
            separate_signature: true
            show_signature_annotations: true
            signature_crossrefs: true
            line_length: 100

# Stand-ins for systemd, the package installation and the user database, on the machine whose files are in $MACHINE.
# A service is $MACHINE/run/NAME.sh. Unlike systemd, nothing restarts it, so that a test sees each exit.

launch() {
  local service=$MACHINE/run/$1
  [ ! -e "$service.pid" ] || return 0
  rm -f "$service.exit"
  (
    set +e
    bash "$service.sh" &
    echo $! > "$service.pid"
    wait $!
    echo $? > "$service.exit"
    rm "$service.pid"
  ) < /dev/null >> "$service.log" 2>&1 &
  until [ -s "$service.pid" ] || [ -e "$service.exit" ]; do sleep 0.02; done
}

end() {
  { kill "-$2" "$(cat "$MACHINE/run/$1.pid")"; } 2> /dev/null || : # the service may have exited by itself
  while [ -e "$MACHINE/run/$1.pid" ]; do sleep 0.05; done
}

# Turns an installed unit into a service, which gets none of the shell's options.
load() {
  {
    echo 'unset ${!TYPED_RAFT_*}'
    echo "CREDENTIALS_DIRECTORY=$MACHINE/run/$1.credentials"
    sed -nE -e 's|^LoadCredential=([^:]+):(.*)|install -D \2 $CREDENTIALS_DIRECTORY/\1|p' \
      -e 's|^StateDirectory=|mkdir -p $MACHINE/var/lib/|p' "$MACHINE/etc/systemd/system/$1.service"
    sed -nE -e 's/^ExecStart=/exec /p' -e '/^ +--/p' "$MACHINE/etc/systemd/system/$1.service"
  } > "$MACHINE/run/$1.sh"
}

systemctl() {
  local name=${*: -1}
  case $1 in
    daemon-reload) for name in $(basename -s .service "$MACHINE"/etc/systemd/system/*.service); do load "$name"; done ;;
    try-restart) for name in "${@:2}"; do [ ! -e "$MACHINE/run/$name.pid" ] || systemctl restart "$name"; done ;;
    enable) load "$name" && launch "$name" ;;
    start) launch "$name" ;;
    stop) end "$name" TERM ;;
    kill) end "$name" KILL ;;
    restart) end "$name" TERM && launch "$name" ;;
    *) return 2 ;;
  esac
}

# A command that runs until it is stopped becomes a service, as if it had a terminal of its own.
typed-raft() {
  local name program=$MACHINE/environment/bin/typed-raft
  case $1 in
    start) name=typed-raft ;;
    archive | proxy | watch) name=typed-raft-$1 ;;
    *) "$program" "$@"; return ;;
  esac
  [ ! -e "$MACHINE/run/$name.pid" ] || { echo "$name is running already" >&2; return 2; }
  printf '%q ' exec "$program" "$@" > "$MACHINE/run/$name.sh"
  launch "$name"
}

install() {
  local words=()
  while [ $# != 0 ]; do
    if [ "$1" = -o ]; then shift; else words+=("$1"); fi
    shift
  done
  command install "${words[@]}"
}

runuser() { "${@:4}"; }
useradd() { :; }
editor() { sed -i "s/^address = \"db1:7001\"/address = \"${MACHINE##*/}:7001\"/" "$1"; }

# As with a real environment, the command knows its folder by the path that it had at the installation.
python3.15() {
  [ "$2" = venv ] && mkdir -p "$3" && cp -R "$MACHINE/environment/bin" "$3" &&
    sed -i "1a export INSTALLED_IN=$3" "$3/bin/typed-raft"
}

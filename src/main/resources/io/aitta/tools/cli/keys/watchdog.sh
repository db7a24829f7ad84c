# shellcheck shell=sh
# Kills a command and its descendants when its supervisor exits or falls silent: see Watchdog.java.
# $1 is the name of an environment variable that the command has. Each line of the input is one of these:
#   SECONDS PID...   kill after this time, unless another line comes first
#   done             exit, and kill nothing
# shellcheck disable=SC2086 # Lists of process ids are split into words.
trap '' HUP INT QUIT TERM TSTP
marker=$1 pids='' timer=''

# Prints the children of the given processes. On Linux, the marker also finds the descendants whose parents have exited.
relatives() {
  parents=$(echo 'none' "$@" | tr ' ' '|')
  if [ -r /proc/self/status ]; then
    {
      grep -ls "$marker=" /proc/[0-9]*/environ
      grep -lsE "^PPid:[[:space:]]*($parents)\$" /proc/[0-9]*/status
    } | cut -d/ -f3
  else
    for parent; do pgrep -P "$parent"; done
  fi
}

# Each process is stopped before its children are listed, so that it cannot start more.
kill_all() {
  stopped=' ' next=$pids round=0
  while [ $round -lt 100 ]; do
    before=$stopped
    for pid in $next; do
      case $stopped in *" $pid "*) ;; *) kill -STOP $pid && stopped="$stopped$pid " ;; esac
    done
    [ $round -gt 0 ] && [ "$stopped" = "$before" ] && break
    next=$(relatives $stopped) round=$((round + 1))
  done
  for pid in $stopped; do kill -KILL $pid; done
}

cancel_timer() {
  [ -z "$timer" ] || kill -USR1 $timer
}

while read -r seconds more; do
  cancel_timer
  [ "$seconds" = 'done' ] && exit
  pids=$more
  (
    sleep "$seconds" &
    trap 'kill -KILL $!; exit' USR1
    wait $!
    trap '' USR1
    kill_all
    kill -KILL $$ # The process ids that it knows may be reused from now on.
  ) &
  timer=$!
done
cancel_timer
kill_all

#!/bin/sh
# Usage: probe PATH=TARGET...
# Serves the page "hello" on port 8000, and sends steady requests to each target. None is retried.
# Each request prints a line: its start, its end, its path, "ok" or "failed", and the response or the error.

request() {
    case $1 in
        http://*) timeout 10 wget -qO- "$1" ;;
        dns:*) nslookup -type=a -retry=1 -timeout=10 "${1#dns:}" ;;
        file:*) write_and_read "${1#file:}" ;;
    esac
}

write_and_read() {
    directory=$1/$path/${start%??.*}/${start%?.*}  # a new one every 10 seconds, because rclone lists many files slowly
    mkdir -p "$directory" || return
    echo "$start" | dd "of=$directory/$path-$start" conv=fsync status=none || return  # `>` would ignore a failed upload
    [ "$(cat "$directory/$path-$start")" = "$start" ]
}

repeat() {
    path=$1
    while sleep 0.5; do
        start=$EPOCHREALTIME
        result=ok
        output=$(request "$2" 2>&1) || result=failed
        echo "$start" "$EPOCHREALTIME" "$path" "$result" $output
    done
}

set -f
for argument in "$@"; do
    repeat "${argument%%=*}" "${argument#*=}" &
done
pages=$(mktemp -d)
echo hello >"$pages/index.html"
httpd -f -p 8000 -h "$pages" &
trap 'exit 0' TERM
wait

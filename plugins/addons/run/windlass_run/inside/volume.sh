# Serves the volume of an existing image. See __init__.py for the contract.
#   volume.sh serve VOLUME STATE BOUNDARY
#   volume.sh list VOLUME
export LC_ALL=C TZ=UTC PATH="$PATH:/usr/bin:/bin"
cd "$2" || exit
state=$3
boundary=$4

list() {
    find files -exec stat -c '%f|%s|%Y|%y|%i %z|%n//' {} +
}

unescape() {
    path=$1
    case $path in *\\*)
        path=$(printf '%b.' "$1") # the dot protects a final newline
        path=${path%.}
    esac
}

status() {
    ended=
    taken=
    read -r ended <"$state/ended" # first, so that the sizes are final if it has
    read -r taken <"$state/taken"
    echo "${ended:-running} ${taken:-0}"
    stat -c %s stdout stderr || echo 0 0
}

store() {
    mkdir -p "${1%/*}" && head -c "$2" >"$1.$$" && [ "$(stat -c %s "$1.$$")" = "$2" ] && mv -f "$1.$$" "$1"
}

if [ "$1" = list ]; then
    list
    exit
fi
exec 2>/dev/null
mkdir -p "$state"
true >"$state/client.$$"
true >"$state/visited"
trap 'rm -f "$state/client.$$" "$state/sender.$$"' EXIT
while read -r verb name first second; do
    case $verb in
        status) status ;;
        read) dd if="$name" bs=4096 skip="$first" count="$second" ;;
        list) list ;;
        exists) [ -e "$name" ] ;;
        get) unescape "$name" && cat "$path" ;;
        link) unescape "$name" && readlink "$path" ;;
        put) store "$name" "$first" || { printf %s1 "$boundary"; exit 1; } ;; # the rest of the chunk is no request
        send) true >"$state/sender.$$" ;;
        *) false ;;
    esac
    printf %s%d "$boundary" $(($? != 0))
done

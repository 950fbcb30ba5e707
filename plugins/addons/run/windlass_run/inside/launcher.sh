# Runs a program in an existing image. See __init__.py for the contract. It also fills the volume, and has more settings:
#   seeds    the directory with the archives, `directories` and `mounts`
#   upload   `yes` if the client sends the archive instead
#   tools    the programs that it and volume.sh need
#   work     where the container has the working directory of the volume
#   pause    the least number of seconds between two copies of the image's own working directory
# Names begin with an underscore, because an assignment would change a variable of the program that has the same name.
while [ "$1" != -- ]; do
    eval "_${1%%=*}=\${1#*=}"
    shift
done
shift
_path=$PATH
PATH=$PATH:/usr/bin:/bin
_TICKS=20 # in a second
_LEFTOVER_SECONDS=2
_GRACE_SECONDS=30
_PAUSE_FACTOR=10 # so that saving takes at most a tenth of the time

tick() {
    sleep 0.05
}

record() {
    printf 'windlass: %s' "$1" >"$_message"
}

fail() {
    record "$2"
    exit "$1"
}

fault() {
    echo "$1" >"$_state/fault"
}

warn() {
    echo "windlass: warning: $1" | tee -a "$_volume/stderr" >&2
}

read_clock() {
    IFS=. read -r _now _rest </proc/uptime
}

# within SECONDS COMMAND...: wait until the command succeeds.
within() {
    _left=$(($1 * _TICKS))
    shift
    until "$@"; do
        [ $_left -gt 0 ] || return 1
        _left=$((_left - 1))
        tick
    done
}

# A runtime may kill the process of a lost `exec`, whose marker then stays.
is_absent() {
    for _marker in "$_state/$1".*; do
        [ -e "/proc/${_marker##*.}" ] && return 1
    done
    return 0
}

check_image() {
    for _tool in $_tools; do
        command -v $_tool >/dev/null || fail 125 "cannot use the launcher: its image has no $_tool"
    done
    [ -w "$_volume" ] || fail 125 "cannot use the launcher: its user cannot write to its volume"
}

# Print the chunks in a directory of the volume as they arrive. Fail if their sender is lost.
print_chunks() {
    _number=0
    while true; do
        [ "$1" = input ] && echo $_number >"$_state/taken"
        read_clock
        _began=$_now
        _connected=$_now
        until [ -e "$_volume/$1/$_number" ]; do
            [ -e "$_state/ended" ] || [ ! -e /proc/$$ ] && return 0
            read_clock
            is_absent sender || _connected=$_now
            [ $((_now - _connected)) -le "$_timeout" ] || return 1
            if [ $((_now - _began)) -lt 10 ]; then tick; else sleep 0.5; fi
        done
        [ -s "$_volume/$1/$_number" ] || return 0
        if ! cat "$_volume/$1/$_number" 2>/dev/null; then
            cat "$_volume/$1/$_number" >/dev/null # if it can be read, the program wants no more
            return
        fi
        _number=$((_number + 1))
    done
}

feed() {
    print_chunks input && return
    case $_input.$_number in
        terminal.*) ;;
        open.0) warn 'standard input is closed, because `windlass run` is no longer connected' ;;
        *) fault 'got only a part of its standard input' ;;
    esac
}

prepare() {
    while IFS= read -r _directory; do
        mkdir -p "$_volume/files$_directory" || return
    done <"$_seeds/directories"
    if [ "$_upload" = yes ]; then
        print_chunks seed >/dev/null || fail 125 'did not get its files, because `windlass run` is no longer connected'
        print_chunks seed | tar -xof - -C "$_volume/files" || return
    fi
    for _part in all "$JOB_COMPLETION_INDEX"; do
        [ ! -e "$_seeds/$_part.tar" ] || tar -xof "$_seeds/$_part.tar" -C "$_volume/files" || return
    done
    /bin/sh "${0%/*}/volume.sh" list "$_volume" >"$_volume/before.new" || return
    mv "$_volume/before.new" "$_volume/before" && rm -rf "$_volume/seed"
}

# Print what may have kept `tar` from creating a link.
explain_links() {
    command -v ln >/dev/null && true >"$_volume/probe" || return
    ln -s probe "$_volume/probe.link" ||
        echo ': the default StorageClass has no links, so send only plain files, or make another class the default'
    rm -f "$_volume/probe" "$_volume/probe.link"
} 2>/dev/null

has_no_modes() {
    chmod +x "$_volume/before" 2>/dev/null && [ ! -x "$_volume/before" ]
}

# The command may need the files in the image's own working directory, which a mount would hide.
needs_own_directory() {
    if [ "$PWD" != / ]; then
        [ -w . ] || [ -n "$(ls -A)" ]
        return
    fi
    _depth='-maxdepth 1'
    for _word; do
        [ "${_word#/}" = "$_word" ] && [ -f "$_word" ] && return
    done
    return 1
}

list_own_directory() {
    find . $_depth -xdev \( -type f -o -type l \) -exec stat -c '%s %i %y %z/%n' {} + 2>/dev/null
}

choose_directory() {
    [ "$PWD" = "$_work" ] && return
    while IFS= read -r _mount; do
        case $PWD/ in "$_mount"/*) return ;; esac
    done <"$_seeds/mounts"
    if ! needs_own_directory "$@"; then
        cd "$_work" || exit 125
        return
    fi
    for _entry in "$_work"/* "$_work"/.[!.]* "$_work"/..?*; do
        [ ! -e "$_entry" ] || cp -Rpf "$_entry" . 2>/dev/null || warn "cannot copy $_entry to $PWD"
    done
    list_own_directory >"$_state/own"
}

# Print the lines of the input that are not in a file of the state.
without() {
    LC_ALL=C sort - "$_state/$1" "$_state/$1" | LC_ALL=C uniq -u
}

# A kill during the copy must not destroy the previous version.
save_file() {
    _target=$_work/$1
    _partial=$_work/.windlass-partial
    mkdir -p "${_target%/*}" || return
    [ ! -L "$_target" ] || rm -f "$_target"
    [ ! -d "$_target" ] && cp -Ppf "$1" "$_partial" && mv -f "$_partial" "$_target" && return
    rm -f "$_partial"
    return 1
}

# Remove the copies of the program's temporary files.
remove_stale_copies() {
    while IFS= read -r _line; do
        _file=${_line#*/}
        [ -f "$_file" ] || [ -L "$_file" ] && continue
        rm -f "$_work/$_file"
        while [ ! -d "${_file%/*}" ] && rmdir "$_work/${_file%/*}"; do _file=${_file%/*}; done
    done <"$_state/saved"
} 2>/dev/null

save_changes() {
    remove_stale_copies
    list_own_directory | without own >"$_state/changed"
    without saved <"$_state/changed" >"$_state/unsaved"
    without unsaved <"$_state/changed" >"$_state/saved"
    while IFS= read -r _line; do
        save_file "${_line#*/}" || _line=failed/${_line#*/}
        printf '%s\n' "$_line" >>"$_state/saved"
    done <"$_state/unsaved"
}

# A kill, as for lack of memory, takes the launcher too, and the node then deletes the container's own files.
keep_saving() {
    trap exit TERM
    _seconds=0
    while [ -e /proc/$$ ]; do
        sleep $((_pause + _seconds * _PAUSE_FACTOR)) &
        wait $!
        read_clock
        _began=$_now
        save_changes
        read_clock
        _seconds=$((_now - _began))
    done
}

start_saving() {
    [ -e "$_state/own" ] || return 0
    true >"$_state/saved"
    keep_saving >/dev/null 2>&1 &
    _saver=$!
}

# It copies every changed file again, because BusyBox's times may hide a change.
finish_saving() {
    [ -e "$_state/own" ] || return 0
    kill $_saver 2>/dev/null
    wait $_saver 2>/dev/null
    remove_stale_copies
    list_own_directory | without own | while IFS= read -r _line; do
        _file=${_line#*/}
        # A volume may lack the space for two versions.
        save_file "$_file" 2>/dev/null || cp -Ppf "$_file" "$_work/$_file" || fault "could not save $_file"
    done
}

copy() {
    tee -a "$_volume/$1" <"$_state/$1" || fault 'lost output: its volume is full or failing; raise --output-size'
    rm "$_state/$1"
}

is_copied() {
    [ ! -e "$_state/stdout" ] && [ ! -e "$_state/stderr" ]
}

become_program() {
    # A shell ignores these in the background. Only bash can undo that itself.
    trap - INT QUIT
    _restore="$(command -v env) --default-signal=INT,QUIT"
    $_restore /bin/sh -c : 2>/dev/null || _restore=
    exec 3>"$_state/stderr" >"$_state/stdout"
    if [ "$_streams" = merged ]; then exec 2>&1 3>&-; else exec 2>&3 3>&-; fi
    _setsid=$(command -v setsid) # so that `kill 0` spares the launcher
    export PATH="$_path" WINDLASS_ATTEMPT="$_attempt"
    exec $_restore $_setsid /bin/sh -c 'exec "$@"' sh "$@"
}

# Set _found to the program and all that it has started. A process can leave its session, its parent or its variables, but rarely all.
find_processes() {
    _marked=$(grep -ls "WINDLASS_ATTEMPT=$_attempt" /proc/[0-9]*/environ)
    _known=$_found
    _found=
    # Parents come first, so that a script does not continue after its command has been stopped.
    for _process in /proc/[0-9] /proc/[0-9]? /proc/[0-9]?? /proc/[0-9]??? /proc/[0-9]???? /proc/[0-9]?????*; do
        read -r _line <"$_process/stat" || continue
        set -- "${_process#/proc/}" ${_line##*) } # its ID, state, parent, group and session
        [ $# -gt 20 ] && [ "$2" != Z ] || continue
        case " $_known $_found session=$_leader $_marked" in
            *" $1 "* | *" $3 "* | *" session=$5 "* | *"/proc/$1/"*) _found="$_found $1" ;;
        esac
    done 2>/dev/null
}

have_all_exited() {
    find_processes
    [ -z "$_found" ]
}

signal_all() {
    have_all_exited || kill -"$1" $_found 2>/dev/null
}

interrupt() {
    trap '' TERM INT QUIT HUP
    _ended=interrupted
    signal_all TERM
}

run_program() {
    trap _ended=interrupted TERM INT QUIT HUP
    if [ "$_input" = none ]; then
        become_program "$@" &
    else
        { feed & } | become_program "$@" & # `wait` waits for a whole pipeline
    fi
    _leader=$!
    _found=$!
    trap interrupt TERM INT QUIT HUP
    [ $_ended = exited ] || interrupt
    wait $_leader 2>/dev/null
    _code=$?
    trap '' TERM INT QUIT HUP
    if [ $_ended = interrupted ]; then # the signal has ended the first wait
        wait $_leader 2>/dev/null
        _code=$?
    fi
}

end_leftovers() {
    if [ $_ended = interrupted ]; then
        until have_all_exited; do tick; done # the node ends the grace period
    elif ! within $_LEFTOVER_SECONDS have_all_exited; then
        warn 'the program has exited, so its background processes are stopped; `wait` for them'
        signal_all TERM
        within $_GRACE_SECONDS have_all_exited || signal_all KILL
    fi
}

read_clock
_started=$_now
_attempt=$$-$_now-
_ended=exited
check_image
[ $# -gt 0 ] || exit 0 # without a command, it only checks
mkdir -p "$_state"
true >>"$_volume/stdout"
true >>"$_volume/stderr"
[ -e "$_volume/before" ] || prepare 2>>"$_volume/stderr" || fail 125 "could not fill its directory$(explain_links)"
choose_directory "$@"
[ -e "$1" ] || command -v "$1" >/dev/null || fail 127 "could not start: $1: No such file or directory"
if [ "$_streams" = terminal ]; then
    [ -e "$_state/own" ] && echo "windlass: warning: only the files in $_work come back" >&2
    PATH=$_path
    exec "$@"
fi
mkfifo "$_state/stdout" "$_state/stderr" || fail 125 "cannot use the launcher: its user cannot write to $_state"
copy stdout &
copy stderr >&2 &
start_saving
run_program "$@"
end_leftovers
within $_GRACE_SECONDS is_copied || fault 'may have lost output: a background process kept it open'
finish_saving
if [ $_code = 126 ] && has_no_modes; then
    warn 'the default StorageClass has no executable files, so start a script with its interpreter, such as sh'
fi
if [ $_ended = interrupted ]; then
    record "was interrupted, and exited with $_code"
    [ $_code != 0 ] || _code=143
elif [ -e "$_state/fault" ]; then
    record "$(cat "$_state/fault")"
    [ $_code != 0 ] || _code=125
fi
echo $_ended >"$_state/ended"
read_clock
within $((_started + _expect - _now)) [ -e "$_state/visited" ]
within "$_linger" is_absent client
exit $_code

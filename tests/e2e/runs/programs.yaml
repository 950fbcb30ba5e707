# Programs that must behave under `windlass run` as they do locally. `Program` in test_like_local.py describes the keys.

# Results
pickle-in-the-working-directory:
  python: |
    import pickle
    with open("model.pkl", "wb") as file:
        pickle.dump({"weights": bytes(range(256))}, file)
atomic-save-into-an-output:
  before: mkdir out; echo old >out/last.pt
  options: --output out
  python: |
    import os, pathlib
    pathlib.Path("last.tmp").write_text(pathlib.Path("out/last.pt").read_text() + "new\n")
    os.replace("last.tmp", "out/last.pt")
two-outputs:
  options: --output logs --output models
  sh: mkdir -p logs models; echo a >logs/train.log; echo b >models/best
clean-the-output-first:
  before: mkdir out; echo stale >out/old
  options: --output out
  sh: rm -r out && mkdir out && echo fresh >out/new
keep-the-last-two-checkpoints:
  before: mkdir saved; echo 1 >saved/1; echo 2 >saved/2; ln -s 2 saved/latest
  sh: echo $(($(cat saved/latest) + 1)) >saved/3; ln -sfn 3 saved/latest; rm saved/1
resume-from-results-that-git-ignores:
  before: echo state/ >.gitignore
  sh: mkdir -p state; echo step >>state/log; wc -l <state/log
  line: $RUN sh job.sh && $RUN sh job.sh
next-free-run-directory:
  before: mkdir -p runs/exp0 runs/exp1; echo runs >.gitignore
  options: --output runs
  sh: n=0; until mkdir runs/exp$n 2>/dev/null; do n=$((n + 1)); done; echo $n >runs/exp$n/id
log-into-a-directory-that-git-ignores:
  before: mkdir logs; echo logs/ >.gitignore
  sh: echo started >logs/job.log
log-beside-old-logs-that-git-ignores:
  before: mkdir logs; echo old >logs/1.log; echo logs/ >.gitignore
  sh: echo started >logs/2.log
  limit: An ignored directory exists only if
  different: [exit code, standard error, ./logs/2.log]
absolute-path-as-an-argument:
  sh: mkdir -p "$1"; echo 0.9 >"$1/score"
  line: $RUN sh job.sh "$PWD/results"
from-a-subdirectory:
  before: mkdir tools data; echo 1,2 >data/raw.csv
  sh: basename "$PWD"; tr , ';' <../data/raw.csv >../data/clean.csv; echo done >here
  line: cd tools && $RUN sh ../job.sh
beside-the-script:
  before: mkdir tools; mv job.py tools; echo 'RATE = 3' >tools/settings.py
  python: |
    import pathlib, settings
    pathlib.Path(__file__).resolve().with_name("rate.txt").write_text(str(settings.RATE))
  line: $RUN python tools/job.py
script-without-a-project:
  before: rm requirements.txt; echo mine >notes
  python: |
    with open("result.json", "w") as file:
        file.write("[]")
module-of-a-package:
  before: mkdir tool; touch tool/__init__.py; mv job.py tool/__main__.py
  python: |
    import os, sys
    print(__package__, os.path.relpath(__file__), sorted(os.listdir()), sys.argv[1:])
  line: $RUN python -m tool -v
many-small-files:
  sh: mkdir shards; for n in $(seq 600); do echo $n >shards/$n; done
sparse-and-empty-files:
  sh: touch _SUCCESS; echo end | dd of=sparse bs=1 seek=5000000 2>/dev/null; mkdir -p empty/inside
odd-names:
  python: |
    import os
    deep = b"/".join([b"d" * 90] * 4)
    os.makedirs(deep)
    for name in (b"a b", b"-rf", b"new\nline", b"caf\xe9", "模型".encode(), b"a\\b", b"12:30", b"..x", b"x" * 255, deep + b"/f"):
        with open(name, "wb") as file:
            file.write(name)
hidden-results:
  sh: mkdir .hydra .cache; echo a >.hydra/config.yaml; echo b >.cache/tokens; echo c >.coverage
modes-of-results:
  sh: touch tool key frozen; mkdir private; chmod 755 tool; chmod 600 key; chmod 444 frozen; chmod 700 private
times-of-results:
  sh: touch -d '2020-02-02 02:02:02' stamp
  line: $RUN sh job.sh && stat -c %Y stamp
symlinks:
  sh: mkdir -p runs/7 best; echo w >runs/7/model; ln -s ../runs/7/model best/model; ln -s runs/7 last; ln -s later dangling
hard-link:
  sh: echo weights >epoch9; ln epoch9 best

# Inputs
append-and-truncate:
  before: echo 1 >results.csv; echo old >log
  sh: 'echo 2 >>results.csv; : >log'
edit-in-place:
  before: echo lr=1 >config; chmod 640 config
  sh: sed -i s/1/2/ config
same-size-and-time:
  before: printf aaaa >array
  python: |
    import mmap, os
    before = os.stat("array")
    with open("array", "r+b") as file, mmap.mmap(file.fileno(), 0) as view:
        view[1:3] = b"bb"
    os.utime("array", ns=(before.st_atime_ns, before.st_mtime_ns))
only-a-mode-changes:
  before: echo true >tool; mkdir keys; touch keys/a
  sh: chmod +x tool; chmod 700 keys
unpack-and-remove-an-archive:
  before: mkdir set; seq 9 >set/a; tar cf set.tar set; gzip set.tar; rm -r set
  sh: gunzip set.tar.gz && tar xf set.tar && rm set.tar
rotate-logs:
  before: echo newer >log; echo older >log.1
  sh: mv log.1 log.2; mv log log.1; echo newest >log
rename-a-directory:
  before: mkdir -p inbox/day; echo a >inbox/day/a
  python: import os; os.rename("inbox", "done")
file-becomes-directory-and-back:
  before: echo a >model; mkdir parts; echo b >parts/1
  sh: mv model m; mkdir model; mv m model/weights; cat parts/* >p; rm -r parts; mv p parts
write-through-a-symlink:
  before: mkdir store; echo 1 >store/count; ln -s store/count count; ln -s store current
  sh: echo 2 >>count; echo 3 >current/new
rebuild-what-is-out-of-date:
  before: echo new >source; echo old >target; touch -d '2020-01-01 00:00:00' target
  sh: if [ source -nt target ]; then cp source target; else echo up to date; fi
find-the-newest-directory:
  before: for run in b:1 d:2 a:3 c:4; do mkdir -p runs/$run; touch -d "202${run#*:}-01-01 00:00:00" runs/$run/model runs/$run; done
  sh: ls -t runs
copy-keeps-modes:
  before: echo a >config; echo b >key; chmod 600 key
  sh: mkdir snapshot; cp -p config key snapshot; stat -c '%a %n' config key
sqlite-database:
  before: python job.py
  python: |
    import sqlite3
    database = sqlite3.connect("study.db", isolation_level=None)
    database.executescript("pragma journal_mode=wal; create table if not exists trials(x); insert into trials values(1)")
    print(database.execute("select count(*) from trials").fetchone())
    database.close()

# Output
results-and-warnings-apart:
  sh: echo a,b; echo 'slow disk' >&2; printf 1,2
  line: $RUN sh job.sh >result.csv
binary-output:
  python: import sys; sys.stdout.buffer.write(bytes(range(256)) * 300 + b"\r\n\xe2\x82")
progress-bar:
  sh: printf '\r\033[32m%s%%\033[0m' 10 50 100 >&2; echo >&2
one-long-line:
  python: print("x" * 3_000_000)
both-streams-overflow-their-pipes:
  sh: seq 40000 >&2 & seq 200000; wait
both-streams-in-one-log:
  sh: for n in $(seq 30); do echo "step $n"; echo "step $n is slow" >&2; done
  line: $RUN sh job.sh 2>&1
streams-by-their-device-names:
  sh: echo one; echo two >/dev/stdout; cat /dev/stdin | tee /dev/stderr
  line: echo three | $RUN sh job.sh
reader-leaves-early:
  line: '{ $RUN sh -c "while echo y; do usleep 10000; done"; echo $? >../code; } | head -n 2; cat ../code'
script-redirects-itself:
  sh: echo before; exec >job.log 2>&1 <&-; set -x; sleep 0.3; echo after
tee-into-the-directory:
  sh: echo loss 1; echo w >weights
  line: echo earlier >train.log; $RUN sh job.sh | tee -a train.log

# Input
filter-from-a-file:
  before: printf 'b\nc\na' >names
  line: $RUN sort -r <names
large-binary-input:
  line: seq 400000 | tr 0-3 '\000\003\004\377' | $RUN cat | md5sum
endless-input:
  line: yes | $RUN head -n 3
input-that-stays-open:
  line: mkfifo ../pipe; $RUN echo done <>../pipe
loop-over-a-pipe:
  line: seq 2 | while read seed; do $RUN echo $seed; done
no-input:
  python: |
    import os
    try:
        input("continue? ")
    except EOFError:
        print([os.isatty(number) for number in range(3)])
dialogue:
  sh: printf 'name?'; read name; echo "hello $name" >greeting
  line: mkfifo ../answers; $RUN sh job.sh <../answers | { head -c 5 >../prompt; echo ann; } >../answers; cat ../prompt
program-in-a-here-document:
  line: |
    $RUN python - first <<END
    import sys
    print(sys.argv)
    END

# Exit codes
failure-keeps-partial-results:
  sh: set -e; echo half >partial; cat missing; echo never
  code: 1
exit-code-of-a-signal-without-one:
  sh: echo once >>attempts; exit 143
  code: 143
negative-exit-code-without-cleanup:
  python: import os; os.write(2, b"giving up\n"); os._exit(-1)
  code: 255
killed-by-a-signal:
  sh: echo last words | tee -a log; kill -KILL $$
  line: exec $RUN sh job.sh
  code: 137
command-not-found:
  line: $RUN no-such-command 2>/dev/null
  code: 127
script-is-not-executable:
  sh: echo never
  line: $RUN ./job.sh 2>/dev/null
  code: 126
script-without-a-shebang:
  before: chmod +x job.sh
  sh: echo "$0"
  line: $RUN ./job.sh

# Processes
arguments-and-variables:
  options: -e TEXT
  sh: printf '<%s>\n' "$@" "$TEXT"
  line: TEXT='a=$(HOME) "b"' $RUN sh job.sh '' 'a b' '*' '$$' '$(HOME)' '{index}' -- --help é "$(printf 'x\ny')"
inherited-signals-and-descriptors:
  sh: yes | head -n 1; grep SigBlk /proc/self/status; ls /proc/self/fd; umask; sh -c 'kill -INT $$'; echo $?
clean-up-with-kill-0:
  sh: trap 'trap "" TERM; kill 0' EXIT; sleep 600 & echo done >>result
  line: exec $RUN sh job.sh
background-writer-outlives-the-script:
  sh: (while kill -0 $$ 2>/dev/null; do usleep 20000; done; echo late | tee late) & echo early
  line: $RUN sh job.sh; exit
pool-of-processes:
  python: |
    import fcntl, multiprocessing, tempfile
    def work(number):
        with open("finished", "a") as file, tempfile.TemporaryFile():
            fcntl.flock(file, fcntl.LOCK_EX)
            file.write("one\n")
        return number**2
    if __name__ == "__main__":
        with multiprocessing.Pool(2) as pool:
            print(pool.map(work, range(5)))
batch-script:
  before: chmod +x job.sh
  sh: |
    #!/bin/sh
    #SBATCH --time=10
    cd "${SLURM_SUBMIT_DIR:-$(dirname "$0")}"
    scratch=$(mktemp -d)
    mkfifo feed
    seq 3 >feed &
    xargs -P 3 -I {} sh -c "echo {} >$scratch/{}" <feed
    mv "$scratch"/* . && rm -r feed "$scratch"
  notice: "hint: .*(SBATCH|SLURM_).*"
  line: $RUN ./job.sh

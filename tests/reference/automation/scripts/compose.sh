# A deployment script for Docker Compose, with `windlass` in place of `docker`.
# Manual: compose/projects.md, compose/volumes.md, reference/cli.md
source "$(dirname "$0")/observe.sh"

export WINDLASS_COMPOSE_NEW_VOLUMES=true  # the machine's Docker has no data to take over

echo GREETING=open >.env
cat >compose.yaml <<'YAML'
name: shop
services:
  setup:
    image: busybox:local
    command: sh -c 'echo "The shop is ${GREETING}" >/pages/index.html'
    volumes: [pages:/pages]
  web:
    image: busybox:local
    command: sh -c 'echo listening; exec httpd -f -p 8000 -h /pages'
    init: true
    stop_grace_period: 1s
    ports: ["8080:8000"]
    volumes: [pages:/pages]
    depends_on:
      setup: {condition: service_completed_successfully}
  check:
    image: busybox:local
    command: sh -c 'echo checked; exit 4'
    restart: "no"
    profiles: [test]
volumes:
  pages:
YAML

shows 'windlass compose config --services | sort'
shows 'windlass compose config --format json | jq -cS .services.web'
exits 0 'windlass compose up -d --wait'
prints 'The shop is open' 'curl -s --retry 30 --retry-delay 1 --retry-all-errors http://localhost:8080/'
shows 'windlass compose ps'
shows 'windlass compose ps -a --format json | jq -c "[.Service, .State, .ExitCode]"'
prints shop-web-1 'windlass compose ps --format {{.Name}}'
prints shop 'windlass compose ls -q'
prints 0.0.0.0:8080 'windlass compose port web 8000'
shows 'windlass compose logs web'
exits 0 'windlass compose logs --no-log-prefix web | grep -q listening'

exits 0 'echo milk | windlass compose exec -T web sh -c "cat >/pages/list.txt"'
exits 3 'windlass compose exec -T web sh -c "exit 3"'
prints milk 'windlass compose cp web:/pages/list.txt list.txt >&2 && cat list.txt'
prints $'PIPED\n5' 'echo piped | windlass compose run --rm -T --no-deps web sh -c "tr a-z A-Z; exit 5"; echo $?'
exits 4 'windlass compose --profile test up --exit-code-from check check'
exits 0 'windlass compose wait setup'

shows 'windlass compose stop web 2>&1'
prints '' 'windlass compose ps --status running --services'
exits 1 'windlass compose exec -T web true'
shows 'windlass compose --profile test down 2>&1 | sort'
exits 0 'windlass compose up -d --wait'
prints milk 'windlass compose exec -T web cat /pages/list.txt'
shows 'windlass compose down -v 2>&1 | sort'
prints '' 'windlass get pvc -n shop -o name'

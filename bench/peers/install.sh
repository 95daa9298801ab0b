#!/bin/sh
# Installs servers and Redis libraries, unless they are there, without starting any service: tests and benchmarks start
# their own. Names (redis, postgresql, haproxy, ioredis, redis-py, phpredis) choose some; else all.
set -eu
wanted=" ${*:-redis postgresql haproxy ioredis redis-py phpredis} "
wants() { case "$wanted" in *" $1 "*) ;; *) return 1 ;; esac; }

peers=$(cd "$(dirname "$0")" && pwd)
bin=$(cd "$peers/../.." && pwd)/bin
install=$peers/../../scripts/install.sh

# Debian's Redis is years behind, so it comes from conda-forge. Your own build in bin/redis/bin works too.
if wants redis; then
  version=8.8
  "$bin/redis/bin/redis-server" --version 2>/dev/null | grep -qF "v=$version." || "$install" conda redis "redis-server=$version"
fi

if wants redis-py; then
  python=3.13 redis_py=7.4.0 hiredis=3.3.1
  installed=$("$bin/redis-py/bin/python" -c \
    'import hiredis, redis, sys; print("%d.%d" % sys.version_info[:2], redis.__version__, hiredis.__version__)' 2>/dev/null) || true
  [ "$installed" = "$python $redis_py $hiredis" ] || "$install" conda redis-py "python=$python" "redis-py=$redis_py" "hiredis=$hiredis"
fi

if wants ioredis; then
  command -v npm >/dev/null || { echo "Installing ioredis requires npm. Install Node.js 26 or later, and run this command again." >&2; exit 1; }
  (cd "$peers/drivers/node" && npm install --silent --no-audit --no-fund)
fi

has_php_fpm() {
  for fpm in /usr/sbin/php-fpm*; do :; done # The last match is the version that the benchmark runs.
  command -v php >/dev/null && [ "$("$fpm" -m 2>/dev/null | grep -cx -e curl -e redis -e apcu)" = 3 ]
}

need=
! wants haproxy || command -v haproxy >/dev/null || need="$need haproxy"
! wants postgresql || ls /usr/lib/postgresql/*/bin/initdb >/dev/null 2>&1 || need="$need postgresql"
! wants phpredis || has_php_fpm || need="$need php-cli php-fpm php-curl php-redis php-apcu"
# shellcheck disable=SC2086 # Each package is one word.
"$install" debian $need

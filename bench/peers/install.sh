#!/bin/sh
# Installs servers and Redis libraries, unless they are there, without starting any service: tests and benchmarks start
# their own. Names (redis, valkey, etcd, postgresql, ioredis, redis-py, phpredis) choose some; else all.
set -eu
wanted=" ${*:-redis valkey etcd postgresql ioredis redis-py phpredis} "
wants() { case "$wanted" in *" $1 "*) ;; *) return 1 ;; esac; }

peers=$(cd "$(dirname "$0")" && pwd)
bin=$(cd "$peers/../.." && pwd)/bin

# from_conda NAME PACKAGE... installs packages from conda-forge into bin/NAME.
from_conda() {
  prefix=$bin/$1
  shift
  command -v micromamba >/dev/null || {
    echo "Installing $* from conda-forge requires micromamba (a single binary that does not need root)." >&2
    echo "See \"Micromamba Installation\" in the Mamba documentation, or run \"brew install micromamba\". Then run this command again." >&2
    echo "Alternatively, put your own installation of these versions in $prefix, with its programs in $prefix/bin." >&2
    exit 1
  }
  echo "installing $* into $prefix"
  micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge "$@" >/dev/null
}

# Debian's Redis is years behind, so these two come from conda-forge.
for server in redis=8.8 valkey=9.1; do
  name=${server%=*} version=${server#*=}
  wants "$name" || continue
  "$bin/$name/bin/$name-server" --version 2>/dev/null | grep -qF "v=$version." || from_conda "$name" "$name-server=$version"
done

if wants redis-py; then
  python=3.13 redis_py=7.4.0 hiredis=3.3.1
  installed=$("$bin/redis-py/bin/python" -c \
    'import hiredis, redis, sys; print("%d.%d" % sys.version_info[:2], redis.__version__, hiredis.__version__)' 2>/dev/null) || true
  [ "$installed" = "$python $redis_py $hiredis" ] || from_conda redis-py "python=$python" "redis-py=$redis_py" "hiredis=$hiredis"
fi

if wants ioredis; then
  command -v npm >/dev/null || { echo "Installing ioredis requires npm. Install Node.js 20 or later, and run this command again." >&2; exit 1; }
  (cd "$peers/drivers/node" && npm install --silent --no-audit --no-fund)
fi

has_php_fpm() {
  for fpm in /usr/sbin/php-fpm*; do :; done # The last match is the version that the benchmark runs.
  command -v php >/dev/null && [ "$("$fpm" -m 2>/dev/null | grep -cx -e curl -e redis -e apcu)" = 3 ]
}

need=
! wants etcd || command -v etcd >/dev/null || need="$need etcd-server"
! wants postgresql || ls /usr/lib/postgresql/*/bin/initdb >/dev/null 2>&1 || need="$need postgresql"
! wants phpredis || has_php_fpm || need="$need php-cli php-fpm php-curl php-redis php-apcu"
[ -z "$need" ] && exit 0
echo "installing$need"
[ "$(id -u)" = 0 ] || { echo "required packages are missing; on Debian, run as root: apt-get install$need" >&2; exit 1; }
policy=/usr/sbin/policy-rc.d
if [ ! -e $policy ]; then
  printf '#!/bin/sh\nexit 101\n' >$policy
  chmod +x $policy
  trap 'rm -f $policy' EXIT
fi
{ apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends $need; } >/dev/null

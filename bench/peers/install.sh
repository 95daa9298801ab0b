#!/bin/sh
# Installs servers, unless they are there, without starting any service: tests and benchmarks start their own.
# Names (redis, valkey, etcd, postgresql) choose some; else all.
set -eu
wanted=" ${*:-redis valkey etcd postgresql} "
wants() { case "$wanted" in *" $1 "*) ;; *) return 1 ;; esac; }

# Debian's Redis is years behind, so these two come from conda-forge, each into a folder of its own in bin.
bin=$(cd "$(dirname "$0")/../.." && pwd)/bin
for server in redis=8.8 valkey=9.1; do
  name=${server%=*} version=${server#*=}
  wants "$name" || continue
  "$bin/$name/bin/$name-server" --version 2>/dev/null | grep -qF "v=$version." && continue
  command -v micromamba >/dev/null || {
    echo "$name $version is installed from conda-forge, which requires micromamba (a single binary that does not need root)." >&2
    echo "See \"Micromamba Installation\" in the Mamba documentation, or run \"brew install micromamba\". Then run this command again." >&2
    echo "Alternatively, put your own $name-server $version in $bin/$name/bin." >&2
    exit 1
  }
  echo "installing $name $version into $bin/$name"
  micromamba create --quiet --yes --prefix "$bin/$name" --override-channels --channel conda-forge "$name-server=$version" >/dev/null
done

need=
! wants etcd || command -v etcd >/dev/null || need="$need etcd-server"
! wants postgresql || ls /usr/lib/postgresql/*/bin/initdb >/dev/null 2>&1 || need="$need postgresql"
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

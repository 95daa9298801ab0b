#!/bin/sh
# Fails unless this machine meets a requirement of a test. long-tests.sh recognizes the prefix of the message.
#
# Usage:
#   require.sh root       the user is root, and may create namespaces
#   require.sh committed  the clone has no uncommitted changes
#   require.sh url URL    the URL can be downloaded
set -eu

cannot_run() {
  echo "Cannot run: $1" >&2
  exit 1
}

case ${1:-} in
  root)
    [ "$(id -u)" = 0 ] || cannot_run "this test requires root."
    error=$(unshare --net --mount true 2>&1) || cannot_run "this test requires network and mount namespaces ($error)."
    ;;
  committed)
    [ -z "$(git status --porcelain)" ] || cannot_run "this test checks the last commit. Commit your changes first."
    ;;
  url)
    error=$(curl --fail --silent --show-error --max-time 30 --output /dev/null "$2" 2>&1) ||
      cannot_run "this test requires access to $2 ($error)."
    ;;
  *)
    echo "Unknown requirement \"${1:-}\". See the usage at the top of $0." >&2
    exit 2
    ;;
esac

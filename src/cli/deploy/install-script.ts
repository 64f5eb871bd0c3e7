import { nodeVersionMin } from '../../base/node-version.ts'

export const archiveName = 'odradek.tar.gz'

const [nodeMajorMin, nodeMinorMin] = nodeVersionMin.split('.')

/** The script is the same for every host, so no name or setting can become shell code. */
export const installScript = `#!/bin/sh
# Installs Odradek and this folder on this host, and starts the node. It is safe to repeat.
# Usage: install [--archive FILE] [options of "odradek node install"]
set -eu
fail() { printf '%s\\n' "$1" >&2; exit 64; }
folder=$(CDPATH= cd -- "$(dirname -- "$0")" && pwd)
archive= prefix=
left=$#
while [ "$left" -gt 0 ]; do
  word=$1; shift; left=$((left - 1))
  case $word in
    --archive | --prefix)
      [ "$left" -gt 0 ] || fail "$word needs a value."
      word=$word=$1; shift; left=$((left - 1)) ;;
  esac
  case $word in
    --archive=*) archive=\${word#*=} ;;
    --prefix=*) prefix=\${word#*=} ;;
    *) set -- "$@" "$word" ;;
  esac
done
if [ -n "$prefix" ]; then
  mkdir -p -- "$prefix"
  prefix=$(CDPATH= cd -- "$prefix" && pwd)
  set -- --prefix "$prefix" "$@"
elif [ "$(id -u)" != 0 ]; then
  fail 'Run this script as root, or pass --prefix DIR to install as the current user.'
fi

version=$(node --version) || fail 'Odradek needs Node ${nodeVersionMin} or newer, but no Node runs on this host.'
version=\${version#v}
major=\${version%%.*} minor=\${version#*.}
[ "$major" -gt ${nodeMajorMin} ] || { [ "$major" -eq ${nodeMajorMin} ] && [ "\${minor%%.*}" -ge ${nodeMinorMin} ]; } ||
  fail "Odradek needs Node ${nodeVersionMin} or newer, but this is Node $version."

umask 022
releases=$prefix/opt/odradek
# The folder's archive serves only the first installation, so that an old folder cannot undo an upgrade.
if [ -z "$archive" ] && [ ! -e "$releases/current" ] && [ -f "$folder/${archiveName}" ]; then archive=$folder/${archiveName}; fi
if [ -n "$archive" ]; then
  [ -f "$archive" ] || fail "$archive is not a file."
  mkdir -p "$releases"
  unpacked=$(mktemp -d "$releases/.incomplete-XXXXXX")
  trap 'rm -rf "$unpacked"' EXIT
  trap 'exit 130' HUP INT TERM
  tar -xzf - -C "$unpacked" --no-same-owner --no-same-permissions < "$archive" || fail "Cannot unpack $archive. Copy it again."
  release=$(ls "$unpacked")
  [ -x "$unpacked/$release/bin/odradek" ] || fail "$archive is not a release archive of Odradek."
  "$unpacked/$release/bin/odradek" --version > /dev/null || fail "$release does not run on this host."
  # Two builds can have one name.
  name=$release copy=1
  while [ -d "$releases/$release" ] && ! diff -r -x '*.code-cache' -x .staged "$unpacked/$name" "$releases/$release" > /dev/null 2>&1; do
    copy=$((copy + 1)); release=$name+$copy
  done
  [ -d "$releases/$release" ] || mv "$unpacked/$name" "$releases/$release"
  ln -s "$release" "$unpacked/current"
  sync -f "$releases" 2> /dev/null || sync
  mv -f "$unpacked/current" "$releases/"
  rm -rf "$unpacked"
  trap - EXIT HUP INT TERM
  printf 'Installed %s in %s.\\n' "$release" "$releases"
fi

program=$releases/current/bin/odradek
if [ -x "$program" ]; then
  if [ -z "$prefix" ] && [ ! -e /usr/local/bin/odradek ]; then mkdir -p /usr/local/bin && ln -sf "$program" /usr/local/bin/odradek; fi
  exec "$program" node install "$folder" --program "$program" "$@"
fi
command -v odradek > /dev/null || fail 'Odradek is not installed, and this folder has no release archive. Pass --archive FILE.'
exec odradek node install "$folder" "$@"
`

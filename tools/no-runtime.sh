# Runs after an install script has failed. In a checkout, `node` is the Node.js that npm has just downloaded. If that cannot start,
# no script can, so this one says why and removes it; the next `npm install` downloads it again.
if [ -e node_modules/.bin/node ] && ! reason=$(node_modules/.bin/node --version 2>&1); then
  case $reason in
    *libatomic*) remedy='install the package libatomic1 (libatomic on Fedora and RHEL)' ;;
    *) remedy='use a system with glibc 2.34 or newer' ;;
  esac
  echo "potluck's demo and tests need Node.js 26, which cannot start here: $remedy, then run 'npm install' again" >&2
  rm -rf node_modules/node node_modules/.bin/node
fi
exit 1

// Peers on a kernel that lacks statx, or has no inotify watches left. Both restrictions apply to the one process only.
import assert from 'node:assert/strict'
import { lab } from './lab.ts'

const withoutStatx = 'strace -f --seccomp-bpf -o /dev/null -e trace=statx -e inject=statx:error=ENOSYS'.split(' ')

lab('without statx', { wrapper: withoutStatx, homesOnDisk: true }, (scenario) => {
  scenario(
    'the folder keeps synchronizing, and the home directory is not mistaken for a copy',
    { on: ['ext4', 'bindfs'] },
    async ({ b, share, outage, synced }) => {
      await share('echo 1 > only')
      await b.sh('rm only; echo 2 > other')
      await synced({ other: '2' })
      await outage(() => b.sh('echo 33 > other; echo 4 > new'))
      await synced({ other: '33', new: '4' })
      assert.doesNotMatch(b.machine.log, /copy|not the folder/)
      assert.equal((await b.status()).fileSystems[0].birthTimes, false)
    },
  )
})

// Each user namespace has a limit of its own.
const limitWatches =
  'echo 3 > /proc/sys/user/max_inotify_watches && exec setpriv --inh-caps=-all --ambient-caps=-all "$@"'
const withFewWatches = ['unshare', '--user', '--map-current-user', '--keep-caps', 'sh', '-c', limitWatches, 'sh']

lab('with inotify watches used up', { wrapper: withFewWatches }, (scenario) => {
  scenario('changes are found by scanning', {}, async ({ a, b, share }) => {
    await b.sh('mkdir {1..9}; echo 1 > 9/file')
    await share('echo 1 > other')
    assert.match(b.machine.log, /max_user_watches/)
    await b.sh('echo 2 > 9/file; rm other')
    await a.has({ '9/file': '2' })
  })
})

// Whether this machine can mount at all, found out by a real attempt.
import { Program } from '../../twins/program.ts'

/** The reason to skip a test. Any failure but a missing or forbidden FUSE is left for the test to find. */
export const noFuse: string | false = await attempt()

async function attempt(): Promise<string | false> {
  if (process.platform !== 'linux') return 'it needs Linux'
  await using program = await Program.open()
  const peer = await program.start('probe')
  await peer.run('folder', 'create', 'probe')
  const { code, stderr } = await peer.run('mount', 'probe', program.path('mounted'))
  await peer.end('SIGTERM')
  return (
    code !== 0 &&
    /WebDAV|not permitted|Permission denied|fuse.*failed/i.test(stderr + (await peer.stderr)) &&
    stderr.trim()
  )
}

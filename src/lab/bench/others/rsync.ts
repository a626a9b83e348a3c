// Fetches with rsync from a local rsync daemon. rsync verifies a checksum of each file, but does not call fsync.
import { mkdir, writeFile } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { freePort, type OtherFetcher, Program, run, secondsOf, until } from './program.ts'

export async function startRsync(command: string, directory: string, source: string): Promise<OtherFetcher> {
  await mkdir(directory, { recursive: true })
  const port = await freePort()

  const config = join(directory, 'rsyncd.conf')
  const place = `path = ${dirname(source)}\nread only = yes\nuid = ${process.getuid?.()}\ngid = ${process.getgid?.()}`
  await writeFile(config, `address = 127.0.0.1\nport = ${port}\nuse chroot = no\n[files]\n${place}\n`)

  const daemon = new Program(command, ['--daemon', '--no-detach', `--config=${config}`])
  const url = `rsync://127.0.0.1:${port}/files/`
  await until('the rsync daemon is ready', async () => (await run(command, [url])).stdout.includes(basename(source)))

  return {
    fetch: (to) => secondsOf(() => run(command, ['-a', `${url}${basename(source)}`, `${to}/`])),
    [Symbol.asyncDispose]: () => daemon[Symbol.asyncDispose](),
  }
}

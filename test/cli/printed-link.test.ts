// `start` prints a login link for the user who runs it, but never into the journal of a service, which others can read.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, open, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { until } from '../twins/until.ts'

const launch = fileURLToPath(new URL('../../src/cli/launch.js', import.meta.url))
const local = [
  '--listen',
  '/ip4/127.0.0.1/tcp/0',
  '--api',
  '127.0.0.1:0',
  '--gateway',
  '127.0.0.1:0',
  '--no-mdns',
  '--no-upnp',
]

test('start prints a link to the page, and none into the log of a service or container', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'potluck-link-'))
  const printed = async (isJournal: boolean, more = {}) => {
    const path = join(directory, `${isJournal}.txt`)
    await using file = await open(path, 'w')
    const { dev, ino } = await file.stat()
    const env = { ...process.env, ...more, JOURNAL_STREAM: isJournal ? `${dev}:${ino}` : '8:1' }
    const args = [launch, '--home', join(directory, `${isJournal}`), 'start', ...local]
    const child = spawn(process.execPath, args, { env, stdio: ['ignore', file.fd, 'inherit'] })
    const ended = once(child, 'exit')
    await until('it is ready', async () => (await readFile(path, 'utf8')).includes('see it'), { everyMs: 100 })
    child.kill()
    await ended
    return await readFile(path, 'utf8')
  }
  try {
    assert.match(await printed(false), /see it in a browser: http:\/\/127\.0\.0\.1:\d+\/#open=/)
    assert.doesNotMatch(await printed(true), /#open=/)
    assert.doesNotMatch(await printed(false, { POTLUCK_STDOUT_LOGGED: '1' }), /#open=/)
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
})

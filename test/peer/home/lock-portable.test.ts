// The lock of a home without /proc, without hard links, and after the host name has changed.
import assert from 'node:assert/strict'
import childProcess from 'node:child_process'
import { existsSync } from 'node:fs'
import fs from 'node:fs/promises'
import { test } from 'node:test'
import { systemClock } from '../../../src/base/clock.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { Home } from '../../../src/peer/home/home.ts'
import { lockHome } from '../../../src/peer/home/lock.ts'
import { withFolder } from '../../content/store/stores.ts'
import { actAs, systemError } from '../../twins/platform.ts'

const withHome = (work) => withFolder((directory) => work(new Home(directory)))
const take = (home, clock = systemClock) =>
  lockHome({ home, clock, random: systemRandom }, { doing: 'start', waitMs: 0 })
const isRefused = (home, clock) => assert.rejects(take(home, clock), { code: 'ALREADY_RUNNING' })

async function hold(home) {
  const release = await take(home)
  const holder = JSON.parse(await fs.readFile(home.at('lock'), 'utf8'))
  const rewrite = (changes) => fs.writeFile(home.at('lock'), JSON.stringify({ ...holder, ...changes }))
  return { release, holder, rewrite }
}

for (const [what, changes] of [
  ['a reused process ID', { started: '' }],
  ['a changed host name', { host: 'old-name', boot: undefined }],
])
  test(`the pulse decides about ${what}`, { skip: process.platform === 'darwin' && 'macOS has no pulse' }, (t) =>
    withHome(async (home) => {
      const { release, holder, rewrite } = await hold(home)
      await rewrite(changes)
      await isRefused(home)
      await release()
      if (!holder.site) return t.skip('the temporary directory is not on a known local disk')
      await rewrite(changes)
      await (await take(home))()
    }),
  )

test('macOS compares start times and hardware IDs', { skip: !existsSync('/bin/ps') && 'needs ps' }, (t) =>
  withHome(async (home) => {
    actAs(t, 'darwin')
    const { execFile } = childProcess
    let hasPs = true
    t.mock.method(childProcess, 'execFile', (program, args, options, done) => {
      if (program.endsWith('ioreg')) return done(null, '      "IOPlatformUUID" = "AB-12"\n')
      return hasPs ? execFile(program, args, options, done) : done(systemError('EAGAIN'))
    })
    const { holder, rewrite } = await hold(home)
    assert.match(holder.started, /^\w{3} \w{3} \d+ \d\d:\d\d:\d\d \d{4}$/)
    await rewrite({ host: 'cafe' })
    await isRefused(home)
    const started = 'Mon Jan 1 00:00:00 2024'
    await rewrite({ host: 'other', site: 'CD-34', started })
    await isRefused(home)
    await rewrite({ started })
    hasPs = false
    await isRefused(home)
    hasPs = true
    await rewrite({ host: 'cafe', started })
    await (await take(home))()
  }),
)

test('without hard links, exactly one of many recovers a stale lock', (t) =>
  withHome(async (home) => {
    t.mock.method(fs, 'link', () => Promise.reject(systemError('EPERM')))
    const { release, rewrite } = await hold(home)
    await release()
    await rewrite({ started: 'long ago' })
    const tries = await Promise.allSettled(Array.from({ length: 20 }, () => take(home)))
    assert.equal(tries.filter(({ reason }) => reason?.code === 'ALREADY_RUNNING').length, 19)
    await tries.find(({ value }) => value).value()
    assert.deepEqual(await fs.readdir(home.path), [])
  }))

test('a lock that is still being written is not treated as damaged', () =>
  withHome(async (home) => {
    const { release, rewrite } = await hold(home)
    await fs.writeFile(home.at('lock'), '')
    const timer = (_, wake) => {
      void rewrite({}).then(wake)
      return () => {}
    }
    await isRefused(home, { monotonicMs: () => 0, timer })
    await release()
  }))

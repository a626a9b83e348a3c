// The lock of a home: one holder at a time, stale ones recovered, and no two winners however many try.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { hostname, tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { Worker } from 'node:worker_threads'
import { systemClock } from '../../../src/base/clock.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { Home } from '../../../src/peer/home/home.ts'
import { lockHome } from '../../../src/peer/home/lock.ts'
import { until } from '../../twins/until.ts'

async function withHome(work: (home: Home) => Promise<void>): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), 'potluck-lock-'))
  try {
    await work(new Home(directory))
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}

const take = (home: Home, doing: string, waitMs = 0) =>
  lockHome({ home, clock: systemClock, random: systemRandom }, { doing, waitMs })

test('a second peer in the same home directory is told which process holds it', () =>
  withHome(async (home) => {
    const release = await take(home, 'start')
    await assert.rejects(take(home, 'start', 60_000), {
      code: 'ALREADY_RUNNING',
      message: `a peer is already running in ${home.path} (process ${process.pid})`,
    })
    await release()
    await (await take(home, 'start'))()
    assert.deepEqual(await readdir(home.path), [])
  }))

test('a command that holds the home for a moment is waited for, with a limit', () =>
  withHome(async (home) => {
    const release = await take(home, 'gc')
    await assert.rejects(take(home, 'verify'), { code: 'HOME_BUSY' })
    const waiting = take(home, 'verify', 60_000)
    await release()
    await (await waiting)()
  }))

test('the lock of a worker thread holds until that thread has ended', () =>
  withHome(async (home) => {
    const program = `const { parentPort, workerData: { source, path } } = require('node:worker_threads')
      const load = (file) => import(new URL(file, source))
      Promise.all(['peer/home/home.ts', 'peer/home/lock.ts', 'base/clock.ts', 'base/random.ts'].map(load)).then(async (all) => {
        const { Home, lockHome, systemClock: clock, systemRandom: random } = Object.assign({}, ...all)
        await lockHome({ home: new Home(path), clock, random }, { doing: 'start', waitMs: 0 })
        parentPort.on('message', () => {}).postMessage('locked')
      })`
    const workerData = { source: new URL('../../../src/', import.meta.url).href, path: home.path }
    const worker = new Worker(program, { eval: true, execArgv: [], workerData })
    try {
      await once(worker, 'message')
      await assert.rejects(take(home, 'start'), { code: 'ALREADY_RUNNING' })
    } finally {
      await worker.terminate()
    }

    await (await take(home, 'start'))()
    assert.deepEqual(await readdir(home.path), [])
  }))

test('the lock of a process that is gone is recovered, by exactly one of many', () =>
  withHome(async (home) => {
    const child = spawn(process.execPath, ['-e', ''])
    await once(child, 'exit')
    const gone = { pid: child.pid, host: hostname(), started: 'long ago', doing: 'start' }
    await writeFile(home.at('lock'), JSON.stringify(gone))
    const tries = await Promise.allSettled(Array.from({ length: 20 }, () => take(home, 'start')))
    assert.equal(tries.filter((one) => one.status === 'fulfilled').length, 1)
    assert.equal(JSON.parse(await readFile(home.at('lock'), 'utf8')).pid, process.pid)
    const [winner] = tries.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []))
    await winner?.()
    assert.deepEqual(await readdir(home.path), [])
  }))

test(
  'a reused process ID does not keep the lock',
  { skip: process.platform !== 'linux' && 'only Linux tells when a process started' },
  () =>
    withHome(async (home) => {
      const reused = { pid: process.pid, host: hostname(), started: '1@another boot', doing: 'start' }
      await writeFile(home.at('lock'), JSON.stringify(reused))
      await (await take(home, 'start'))()
    }),
)

test('a zombie process does not keep the lock', { skip: process.platform !== 'linux' && 'only Linux tells' }, () =>
  withHome(async (home) => {
    const parent = spawn('sh', ['-c', 'sleep 1000 & echo $!; exec sleep 1000'], {
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    try {
      const [text] = await once(parent.stdout, 'data')
      const pid = Number(text)
      // The shell would reap a child that ends before the `exec`.
      const parentName = () => readFile(`/proc/${parent.pid}/comm`, 'utf8')
      await until('the shell is replaced', async () => (await parentName()) === 'sleep\n')
      process.kill(pid)
      const fields = async () => (await readFile(`/proc/${pid}/stat`, 'utf8')).split(' ')
      await until('it has ended', async () => (await fields())[2] === 'Z')
      const boot = await readFile('/proc/sys/kernel/random/boot_id', 'utf8')
      const started = `${(await fields())[21]}@${boot.trim()}`
      await writeFile(home.at('lock'), JSON.stringify({ pid, host: hostname(), started, doing: 'start' }))
      await (await take(home, 'start'))()
    } finally {
      parent.kill()
    }
  }),
)

test('a damaged lock is recovered', () =>
  withHome(async (home) => {
    await writeFile(home.at('lock'), '{"pid":')
    await (await take(home, 'start'))()
  }))

test('a lock from another host counts as held', () =>
  withHome(async (home) => {
    await writeFile(home.at('lock'), JSON.stringify({ pid: 1, host: 'elsewhere', started: '', doing: 'start' }))
    const said = {
      code: 'ALREADY_RUNNING',
      message: /elsewhere; if that process is no longer running, remove .*\/lock/,
    }
    await assert.rejects(take(home, 'start'), said)
  }))

const onlyLinux = { skip: process.platform !== 'linux' && 'only Linux has containers of this kind' }

test('a lock from another container of this machine is held while its process lives, and no longer', onlyLinux, () =>
  withHome(async (home) => {
    // The system takes about a hundred bytes as the address of a socket; a home may lie deeper.
    const deep = new Home(join(home.path, 'd'.repeat(150)))
    await deep.make()
    const pulse = 'lock.1.abc.pulse'
    const module = new URL('../../../src/peer/home/pulse.ts', import.meta.url)
    const script = `const { startPulse } = await import('${module}')
      console.log(await startPulse('${deep.at(pulse)}') !== undefined)
      setInterval(() => {}, 1000)`
    const child = spawn(process.execPath, ['--input-type=module', '-e', script], {
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    assert.equal(String((await once(child.stdout, 'data'))[0]), 'true\n')
    const boot = (await readFile('/proc/sys/kernel/random/boot_id', 'utf8')).trim()
    const other = {
      pid: process.pid,
      host: hostname(),
      started: '1@',
      boot,
      namespace: 'pid:[1]',
      pulse,
      doing: 'start',
    }
    await writeFile(deep.at('lock'), JSON.stringify(other))
    await assert.rejects(take(deep, 'start'), { code: 'ALREADY_RUNNING' })
    child.kill('SIGKILL')
    await once(child, 'exit')
    await (await take(deep, 'start'))()
    assert.deepEqual(await readdir(deep.path), [])
  }),
)

test('a lock from another container that shows no pulse counts as held', onlyLinux, () =>
  withHome(async (home) => {
    const boot = (await readFile('/proc/sys/kernel/random/boot_id', 'utf8')).trim()
    const other = { pid: 2 ** 22, host: hostname(), started: '1@', boot, namespace: 'pid:[1]', doing: 'start' }
    await writeFile(home.at('lock'), JSON.stringify(other))
    await assert.rejects(take(home, 'start'), { code: 'ALREADY_RUNNING' })
    await writeFile(home.at('lock'), JSON.stringify({ ...other, pulse: '../lock.1.abc.pulse' }))
    await assert.rejects(take(home, 'start'), { code: 'ALREADY_RUNNING' })
  }),
)

// Mounts of real peers: restarts, crashes of either process, unsuitable directories, and changes that cannot be shared.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { chmod, mkdir, open, readdir, readFile, rm, stat, symlink, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { type TestContext, test } from 'node:test'
import { isPotluckMount, systemMounts, unmount } from '../../../src/peer/mounts/kernel.ts'
import { Program } from '../../twins/program.ts'
import { until } from '../../twins/until.ts'
import { noFuse } from './fuse.ts'

const how = { skip: noFuse, timeout: 240_000 }

async function mounted(t: TestContext, { names = ['anna'], flags = [] as string[] } = {}) {
  const program = await Program.open()
  t.after(async () => {
    for (const { path } of await systemMounts())
      if (path.startsWith(`${program.directory}/`)) await unmount(path, { force: true })
    await program[Symbol.asyncDispose]()
  })
  const [peer, other] = await program.cluster(names)
  const path = program.path('above/my files, all')
  const world = {
    ...{ program, peer, other, path },
    async ok(...args: string[]) {
      const { code, stderr, lines } = await peer.run(...args)
      assert.equal(code, 0, stderr)
      return lines[0]
    },
    async fails(pattern: RegExp, ...args: string[]) {
      const { code, stderr } = await peer.run(...args)
      assert.notEqual(code, 0, args.join(' '))
      assert.match(stderr, pattern)
    },
    becomes: (state?: string) => until(`it is ${state}`, async () => (await world.ok('mount'))?.state === state),
    shared: async (file: string) => (await peer.run('cat', `f/${file}`)).stdout,
    async restart() {
      world.peer = await program.again('anna', peer)
    },
    async child() {
      const { pid } = world.peer.process
      const all = execFileSync('ps', ['-o', 'pid=,args=', '--ppid', `${pid}`], { encoding: 'utf8' }).split('\n')
      return Number.parseInt(all.find((line) => /mount-process/.test(line)) ?? '', 10)
    },
    /** Leaves the file open, so that only the staging directory has it. */
    async synced(name: string) {
      const file = await open(`${path}/${name}`, 'w')
      t.after(() => file.close().catch(() => {}))
      await file.write(name)
      await file.sync()
    },
  }
  await world.ok('folder', 'create', 'f', ...flags)
  await world.ok('mount', 'f', path)
  return world
}

test('synced writes survive the end of either process, and the mount returns offline', how, async (t) => {
  const world = await mounted(t, { names: ['anna', 'ben'] })
  await world.other.end('SIGKILL')
  const { ok, path, synced, becomes, shared, restart } = world
  await synced('child')
  process.kill(await world.child(), 'SIGKILL')
  await until('it is shared', async () => (await shared('child')) === 'child')
  await becomes('mounted')
  for (const signal of ['SIGKILL', 'SIGTERM'] as const) {
    await synced(signal)
    await world.peer.end(signal)
    assert.equal(await isPotluckMount(path), signal === 'SIGKILL')
    assert.partialDeepStrictEqual(await ok('mount'), { state: 'stopped', staged: signal === 'SIGKILL' ? null : 0 })
    await restart()
    await becomes('mounted')
    assert.equal(await readFile(`${path}/${signal}`, 'utf8'), signal)
  }
  await synced('offline')
  await world.peer.end('SIGKILL')
  await ok('unmount', path)
  await rm(path, { recursive: true })
  await restart()
  await becomes(undefined)
  assert.equal(await shared('offline'), 'offline')
  assert.deepEqual(await readdir(`${world.peer.home}/mounts`), [])
})

test('no second process starts while that of a killed peer lives', how, async (t) => {
  const world = await mounted(t)
  const pid = await world.child()
  process.kill(pid, 'SIGSTOP')
  try {
    await world.peer.end('SIGKILL')
    await world.restart()
    await until('it says why', async () => /still running/.test((await world.ok('mount')).why))
  } finally {
    process.kill(pid, 'SIGKILL')
  }
  await world.becomes('mounted')
})

test('staged changes are reported everywhere, and outlive the mount', how, async (t) => {
  const { ok, fails, path, synced, shared, peer, becomes } = await mounted(t, { names: ['anna', 'ben'] })
  await writeFile(`${path}/first`, 'first')
  assert.equal((await ok('wait')).folders[0].files, 1)
  await synced('open')
  assert.match((await ok('status')).safety.message, /1 change is not shared/)
  assert.equal((await ok('folder', 'status', 'f')).state, 'syncing')
  assert.ok((await peer.run('risk')).lines[0].findings.some(({ kind }) => kind === 'staged'))
  await fails(/is in use/, 'unmount', path)
  await ok('folder', 'pause', 'f')
  assert.equal((await ok('unmount', path, '--force')).staged, 1)
  await fails(/changes in a mount cannot be shared/, 'wait')
  assert.ok((await ok('status')).problems.some(({ kind }) => kind === 'mount'))
  await fails(/not shared yet/, 'folder', 'close', 'f')
  await ok('folder', 'resume', 'f')
  await ok('wait')
  assert.equal(await shared('open'), 'open')
  await becomes(undefined)
})

test('a mount hides no files, and the peer stays out of it', how, async (t) => {
  const world = await mounted(t)
  const { ok, fails, path, program, peer, becomes } = world
  const at = (name: string) => program.path(name)
  for (const name of ['full', 'shared']) await mkdir(at(name))
  for (const directory of [at('full'), path]) await writeFile(`${directory}/a`, 'a')
  await symlink(path, at('link'))
  await ok('folder', 'share', at('shared'))
  await fails(/not empty/, 'mount', 'f', at('full'))
  await fails(/not a directory/, 'mount', 'f', at('full/a'))
  await fails(/line breaks/, 'mount', 'f', at('a\nb'))
  await fails(/inside the home/, 'mount', 'f', `${peer.home}/m`)
  await fails(/inside the directory of/, 'mount', 'f', at('shared/m'))
  await fails(/is the mount/, 'mount', 'shared', at('link'))
  await fails(/nothing/, 'mount', 'nothing', at('new'))
  await fails(/contains the mount/, 'folder', 'share', at('above'))
  for (const command of ['mount f', 'add', 'get f/a -o', 'disk add', 'folder open f'])
    await fails(/inside the mount/, ...command.split(' '), at('link/a'))
  for (const command of ['folder rm f', 'leave']) await fails(/potluck unmount/, ...command.split(' '))
  await ok('get', 'f/a', '-o', at('above'))
  assert.equal((await peer.run('mount')).lines.length, 1)

  execFileSync('fusermount3', ['-u', path])
  assert.equal((await ok('mount')).state, 'stopped')
  await peer.end('SIGTERM')
  await world.restart()
  await becomes('mounted')
  await ok('unmount', path)
  await ok('mount', 'f', at('link'), '--read-only')
  await assert.rejects(writeFile(`${path}/b`, ''), { code: 'EROFS' })
  assert.match(execFileSync('findmnt', ['-no', 'VFS-OPTIONS', path], { encoding: 'utf8' }), /^ro,/)
  await ok('unmount', at('link'))
})

test('what is saved in the bare mount point replaces nothing, and is shared or reported', how, async (t) => {
  const world = await mounted(t)
  const { ok, fails, path, becomes, shared } = world
  const whileAway = async (files: Record<string, string>) => {
    await world.peer.end('SIGTERM')
    assert.equal((await stat(path)).mode & 0o222, 0)
    await chmod(path, 0o755)
    for (const [name, text] of Object.entries(files)) {
      await mkdir(dirname(`${path}/${name}`), { recursive: true })
      await writeFile(Buffer.from(`${path}/${name}`, 'latin1'), text)
    }
    await world.restart()
    await becomes('mounted')
  }
  for (const name of ['taken', 'file']) await writeFile(`${path}/${name}`, 'earlier')
  await whileAway({ taken: 'later', 'caf\u00e9': 'new', 'file/below': 'below' })
  await ok('wait')
  const [directory, copy] = (await readdir(path)).filter((name) => name.includes(' (conflict of ')).sort()
  assert.deepEqual(await Promise.all(['taken', copy, 'caf\u00e9', 'file', `${directory}/below`].map(shared)), [
    'earlier',
    'later',
    'new',
    'earlier',
    'below',
  ])
  await ok('unmount', path)
  assert.notEqual((await stat(path)).mode & 0o200, 0)
  await ok('mount', 'f', path, '--read-only')
  await whileAway({ stranded: 'only here' })
  assert.deepEqual([(await ok('mount')).stranded, await shared('stranded')], [['stranded'], ''])
  await fails(/stranded/, 'wait')
  assert.match((await world.peer.run('doctor')).stdout, /have no copy/)
})

test('ignored files are listed in the risk report, and outlive the mount and the folder', how, async (t) => {
  const { ok, path, peer, shared } = await mounted(t)
  await writeFile(`${path}/.potluckignore`, '.env\n')
  await writeFile(`${path}/.env`, 'secret')
  await ok('wait')
  assert.equal(await shared('.env'), '')
  assert.match((await peer.run('risk')).stdout, /"\.env"/)
  const { localIn } = await ok('unmount', path)
  await ok('gc')
  await ok('mount', 'f', path)
  assert.equal(await readFile(`${path}/.env`, 'utf8'), 'secret')
  await ok('unmount', path)
  for (const command of ['folder close f', 'folder rm f --yes', 'gc']) await ok(...command.split(' '))
  assert.equal(await readFile(`${localIn}/.env`, 'utf8'), 'secret')
  assert.equal((await ok('mount')).localIn, localIn)
})

test('a mount follows its folder through a merge and a conversion to private', how, async (t) => {
  const { ok, path, peer, synced } = await mounted(t)
  await writeFile(`${path}/a`, 'a')
  await ok('folder', 'create', 'g')
  await ok('folder', 'merge', 'f', 'g')
  await synced('b')
  await ok('folder', 'set', 'g', '--private', '--yes')
  await writeFile(`${path}/c`, await readFile(`${path}/a`))
  assert.partialDeepStrictEqual(await ok('unmount', path, '--force'), { name: 'g', staged: 0 })
  assert.partialDeepStrictEqual(await ok('folder', 'status', 'g'), { private: true, files: 3 })
  assert.equal((await peer.run('cat', 'g/c')).stdout, 'a')
})

for (const kind of ['plain', 'private'])
  test(`changes for a removed ${kind} folder are kept, and never reach one of the same name`, how, async (t) => {
    const flags = kind === 'private' ? ['--private'] : []
    const { ok, path, other, synced, becomes } = await mounted(t, { names: ['anna', 'ben'], flags })
    await ok('wait')
    if (kind === 'private') await ok('folder', 'grant', 'f', other.peerId)
    await synced('secret')
    await until('it is removed', async () => (await other.run('folder', 'rm', 'f', '--yes')).code === 0)
    assert.equal((await other.run('folder', 'create', 'f')).code, 0)
    await ok('mount', 'f', `${path} 2`).then(() => ok('unmount', `${path} 2`))
    await becomes('failed')
    assert.equal(await isPotluckMount(path), false)
    const { keptIn } = await ok('unmount', path, '--force')
    assert.equal(await readFile(`${keptIn}/files/secret`, 'utf8'), 'secret')
    assert.equal((await ok('wait')).folders[0].files, 0)
  })

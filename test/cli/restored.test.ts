// A home directory is restored from a backup, while the other members have the writes made since. Its writes before it
// reconnects must be kept beside those: no acknowledged write may be lost on either side.
import assert from 'node:assert/strict'
import { cp, mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { Program, type RunningPeer } from '../twins/program.ts'
import { until } from '../twins/until.ts'

const program = await Program.open()
after(() => program[Symbol.asyncDispose]())

test('offline writes from a restored home directory are kept beside those made since the backup', async () => {
  let [anna, ben] = (await program.cluster(['anna', 'ben'])) as [RunningPeer, RunningPeer]
  const set = async (name: string, value: string) => {
    const { code, stderr } = await anna.run('name', 'set', name, value)
    assert.equal(code, 0, stderr)
  }
  await set('old', 'first')
  await anna.end('SIGTERM')
  const backup = program.path('backup')
  await cp(anna.home, backup, { recursive: true })
  anna = await program.again('anna', anna)
  await until('the other takes writes', async () => (await anna.run('name', 'set', 'a', 'a', '-w', '2')).code === 0)
  for (const name of ['old', 'b', 'c']) assert.equal((await anna.run('name', 'set', name, 'before', '-w', '2')).code, 0)
  await Promise.all([anna.end('SIGTERM'), ben.end('SIGTERM')])
  await rm(anna.home, { recursive: true })
  await cp(backup, anna.home, { recursive: true })
  anna = await program.again('anna', anna)
  for (const name of ['old', 'a', 'b', 'c']) await set(name, 'after')
  ben = await program.again('ben', ben)
  for (const peer of [anna, ben])
    for (const [name, expected] of Object.entries({
      old: 'after,before',
      a: 'a,after',
      b: 'after,before',
      c: 'after,before',
    })) {
      const shown = async () => {
        const { value, conflicts = [] } = (await peer.run('name', 'get', name)).lines[0] ?? {}
        return [value, ...(conflicts as string[])].toSorted().join()
      }
      await until(`both values of ${name} are seen`, async () => (await shown()) === expected)
    }
})

test('restoring a home directory from a backup loses no file that it had written to a shared folder', async () => {
  let [carla, dan] = (await program.cluster(['carla', 'dan'])) as [RunningPeer, RunningPeer]
  const folders = [program.path('photos'), program.path('photos of dan')] as const
  const [here, there] = folders
  const textsIn = async (folder: string) =>
    (await Promise.all((await readdir(folder)).toSorted().map((name) => readFile(join(folder, name), 'utf8')))).join()
  const save = (name: string, text = name) => writeFile(join(here, name), text)
  const isSame = async (texts: string) => {
    for (const folder of folders)
      await until(`${folder} has ${texts}`, async () => (await textsIn(folder).catch(() => '')) === texts)
  }
  await mkdir(here)
  await save('a')
  assert.equal((await carla.run('folder', 'share', here)).code, 0)
  assert.equal((await dan.run('wait')).code, 0)
  assert.equal((await dan.run('folder', 'open', 'photos', there)).code, 0)
  await isSame('a')
  await carla.end('SIGTERM')
  const backup = program.path('backup of carla')
  await cp(carla.home, backup, { recursive: true })
  carla = await program.again('carla', carla)
  for (const text of ['1', '2', '3', '4', 'b']) {
    await save('b', text)
    await isSame(`a,${text}`)
  }
  await Promise.all([carla.end('SIGTERM'), dan.end('SIGTERM')])
  await rm(carla.home, { recursive: true })
  await cp(backup, carla.home, { recursive: true })
  carla = await program.again('carla', carla)
  await save('e')
  const filesOf = async () => (await carla.run('folder', 'status', 'photos')).lines[0]?.files
  await until('she has found what is there', async () => (await filesOf()) === 3)
  dan = await program.again('dan', dan)
  await isSame('a,b,e')
  // Nor later.
  await save('f')
  await isSame('a,b,e,f')
})

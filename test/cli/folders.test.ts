// Synchronized folders as users see them: real processes with real disks, and changes made on every machine.
import assert from 'node:assert/strict'
import { mkdir, readdir, readFile, rm, stat, symlink, utimes, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { after, before, test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { seededRandom } from '../../src/base/random.ts'
import { Block, codecs } from '../../src/core/block.ts'
import { Program, type Ran, type RunningPeer } from '../twins/program.ts'
import { until } from '../twins/until.ts'

const program = await Program.open()
after(() => program[Symbol.asyncDispose]())

let anna: RunningPeer
let ben: RunningPeer
/** When all was as it shall be again later. */
let restedMs: number
const [here, there] = [program.path('photos'), program.path('of ben')]

async function tree(folder: string): Promise<Record<string, string>> {
  const found: Record<string, string> = {}
  for (const entry of await readdir(folder, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name)
    if (/\.potluck-\d+-/.test(entry.name)) continue
    found[path.slice(folder.length + 1)] = entry.isFile() ? await readFile(path, 'utf8') : '/'
  }
  return found
}

/** The changes must travel by themselves. */
async function isSame(expected: Record<string, string>): Promise<void> {
  for (const folder of [here, there])
    await until(`${folder} has what it should`, async () => {
      try {
        assert.deepEqual(await tree(folder), expected)
        return true
      } catch {
        return false
      }
    })
}

/** `potluck wait` on each in turn. */
async function waitOn(...peers: RunningPeer[]): Promise<void> {
  for (const peer of peers) done(await peer.run('wait', '--timeout', '100s'))
}

function cidOf(text: string): string {
  return Block.of(codecs.raw, Buffer.from(text)).cid.toString()
}

function done(ran: Ran): Record<string, unknown> {
  assert.equal(ran.code, 0, ran.stderr)
  return ran.lines[0]!
}

before(async () => {
  await mkdir(join(here, 'sub'), { recursive: true })
  await writeFile(join(here, 'one.txt'), 'one')
  await writeFile(join(here, 'sub', '.hidden'), 'two')
  ;[anna, ben] = (await program.cluster(['anna', 'ben'])) as [RunningPeer, RunningPeer]
})

test('a shared folder stays identical on two machines, whichever of them changes it', async () => {
  assert.deepEqual(done(await anna.run('folder', 'share', here)), { name: 'photos', path: here })
  done(await ben.run('folder', 'open', 'photos', there))
  await isSame({ 'one.txt': 'one', sub: '/', 'sub/.hidden': 'two' })
  await writeFile(join(there, 'one.txt'), 'changed')
  await writeFile(join(here, 'new.txt'), 'new')
  await rm(join(there, 'sub'), { recursive: true })
  await isSame({ 'one.txt': 'changed', 'new.txt': 'new' })
  await until('both say so', async () =>
    (await Promise.all([anna, ben].map((peer) => peer.run('folder', 'status', 'photos')))).every(
      ({ lines }) => lines[0]?.state === 'in step' && lines[0]?.files === 2,
    ),
  )
})

test('a machine that was killed resumes synchronizing', async () => {
  await ben.end('SIGKILL')
  await writeFile(join(here, 'one.txt'), 'by anna')
  await writeFile(join(there, 'new.txt'), 'by ben')
  ben = await program.start('ben')
  await isSame({ 'one.txt': 'by anna', 'new.txt': 'by ben' })
})

test('one command restores files that were deleted by mistake, and every version of a file is kept', async () => {
  await mkdir(join(here, 'sub'))
  await writeFile(join(here, 'sub', 'a'), 'first')
  const before = { 'one.txt': 'by anna', 'new.txt': 'by ben', sub: '/', 'sub/a': 'first' }
  await isSame(before)
  const atMs = Date.now()
  await writeFile(join(there, 'sub', 'a'), 'second')
  await isSame({ ...before, 'sub/a': 'second' })
  for (const name of await readdir(here)) await rm(join(here, name), { recursive: true })
  await isSame({})
  const diff = (await ben.run('folder', 'diff', 'photos', '--since', new Date(atMs).toISOString())).lines
  assert.deepEqual(
    diff.map(({ path, change }) => [path, change]),
    [
      ['new.txt', 'deleted'],
      ['one.txt', 'deleted'],
      ['sub/a', 'deleted'],
    ],
  )
  assert.equal(done(await ben.run('folder', 'restore', 'photos', '--at', new Date(atMs).toISOString())).files, 3)
  await isSame(before)
  restedMs = Date.now()
  const versions = (await anna.run('folder', 'versions', 'photos', 'sub/a')).lines
  assert.deepEqual(
    versions.map(({ change, size }) => [change, size]),
    [
      ['added', 5],
      ['deleted', 0],
      ['changed', 6],
      ['added', 5],
    ],
  )
  const [, , second] = versions
  const output = program.path('second')
  done(await anna.run('folder', 'restore', 'photos', 'sub/a', '--at', String(second!.at), '-o', output))
  assert.equal(await readFile(output, 'utf8'), 'second')
  done(await anna.run('folder', 'restore', 'photos', '--version-id', String(second!.version), '-o', `${output} by ID`))
  assert.equal(await readFile(`${output} by ID`, 'utf8'), 'second')
  assert.equal(Number(done(await anna.run('folder', 'purge', 'photos', 'sub')).versions) > 0, true)
  assert.equal((await anna.run('folder', 'versions', 'photos', 'sub/a')).lines.length, 1)
})

test('two machines converge despite concurrent changes and repeated kills', async () => {
  const random = seededRandom(7)
  const names = ['one.txt', 'new.txt', 'r/a', 'r/b', 'r/s/a', 'sub/a']
  const texts = new Set<string>()
  for (let step = 0; step < 60; step++) {
    const folder = random.unit() < 0.5 ? here : there
    const path = join(folder, names[Math.floor(random.unit() * names.length)]!)
    if (random.unit() < 0.2) await rm(path, { force: true })
    else {
      await mkdir(dirname(path), { recursive: true }).catch(() => {})
      await writeFile(path, `text ${step}`)
      texts.add(`text ${step}`)
    }
    if (step % 20 === 19) {
      await ben.end('SIGKILL')
      ben = await program.start('ben')
    }
  }
  // Whatever there is at the end is kept, and changes no more.
  const last = new Set([...Object.values(await tree(here)), ...Object.values(await tree(there))])
  await waitOn(anna, ben, anna, ben)
  assert.deepEqual(await tree(here), await tree(there))
  for (const peer of [anna, ben])
    assert.match(String(done(await peer.run('folder', 'status', 'photos')).state), /in step|conflicts/)
  const now = new Set(Object.values(await tree(here)))
  for (const text of last) {
    if (now.has(text) || !texts.has(text)) continue
    const { lines } = await anna.run('folder', 'versions', 'photos')
    const found = lines.find(({ cid }) => cid === cidOf(text))
    assert.ok(found, `'${text}' is in no version`)
  }
  done(await ben.run('folder', 'restore', 'photos', '--at', new Date(restedMs).toISOString()))
  await isSame({ 'one.txt': 'by anna', 'new.txt': 'by ben', sub: '/', 'sub/a': 'first' })
})

test('a closed folder keeps its files and receives no more changes', async () => {
  done(await ben.run('folder', 'close', 'photos'))
  await writeFile(join(here, 'later.txt'), 'later')
  await waitOn(anna, ben)
  assert.equal(done(await anna.run('folder', 'status')).files, 4)
  assert.deepEqual(await tree(there), { 'one.txt': 'by anna', 'new.txt': 'by ben', sub: '/', 'sub/a': 'first' })
  assert.equal((await ben.run('folder', 'status', 'photos')).code, 3)
})

test('a removed folder is closed on all machines, and its files stay', async () => {
  done(await ben.run('folder', 'open', 'photos', there))
  await isSame({ 'one.txt': 'by anna', 'new.txt': 'by ben', sub: '/', 'sub/a': 'first', 'later.txt': 'later' })
  done(await ben.run('folder', 'rm', 'photos'))
  await until('anna has closed it', async () => (await anna.run('folder', 'status', 'photos')).code === 3)
  assert.equal((await tree(here))['later.txt'], 'later')
  assert.deepEqual((await anna.run('folder', 'ls')).lines, [])
})

test('a removed folder is restored from the trash with its versions, even on a machine that never had it', async () => {
  const cleo = await program.start('cleo')
  done(await cleo.run('join', String(done(await anna.run('invite')).line)))
  const removed = async () => (await cleo.run('pin', 'ls', '--removed')).lines.map(({ label }) => label)
  await until('it is in the trash, once', async () => isDeepStrictEqual(await removed(), ['photos']))
  for (const peer of [anna, ben]) done(await peer.run('gc'))
  assert.match(String(done(await cleo.run('pin', 'restore', 'photos')).note), /folder open photos/)
  const listed = await cleo.run('ls', 'photos')
  assert.equal(listed.lines.length, 4, listed.stderr)
  const third = program.path('of cleo')
  done(await cleo.run('folder', 'open', 'photos', third))
  await waitOn(cleo)
  assert.deepEqual(await tree(third), await tree(here))
  assert.ok((await cleo.run('folder', 'versions', 'photos', 'one.txt')).lines.some(({ cid }) => cid === cidOf('one')))
  done(await cleo.run('folder', 'rm', 'photos'))
})

test('a path that cannot be shared is refused with a reason', async () => {
  await writeFile(program.path('file'), 'a file')
  for (const [path, why] of [
    [program.path('nowhere'), /there is no such file or directory/],
    [program.path('file'), /is not a directory/],
    [join(anna.home, 'blocks'), /is in potluck's home directory/],
  ] as const) {
    const ran = await anna.run('folder', 'share', path)
    assert.notEqual(ran.code, 0)
    assert.match(ran.stderr, why)
  }
  done(await anna.run('folder', 'share', here, '--name', 'again'))
  await mkdir(join(here, 'sub'), { recursive: true })
  const [second, home] = [program.path('a link'), program.path('a link to the home')]
  await symlink(here, second)
  await symlink(anna.home, home)
  for (const [path, why] of [
    [here, /is already shared as the folder 'again'/],
    [second, /is already shared as the folder 'again'/],
    [join(second, 'sub'), /cannot be inside another/],
    [home, /is in potluck's home directory/],
  ] as const) {
    assert.match((await anna.run('folder', 'share', path, '--name', 'twice')).stderr, why)
    assert.match(
      (await anna.run('folder', 'open', 'again', path)).stderr,
      /already|inside another|potluck's home directory/,
    )
  }
  for (const [path, why] of [
    [program.path('nowhere'), /there is no such file/],
    [here, /is a directory/],
  ] as const)
    assert.match((await anna.run('folder', 'put', 'again', path)).stderr, why)
  await mkdir(program.path('bare'))
  done(await anna.run('folder', 'share', program.path('bare')))
  done(await anna.run('folder', 'share', there, '--send-only', '--name', 'sent'))
  await waitOn(anna)
  for (const name of ['bare', 'sent']) assert.equal(done(await anna.run('folder', 'status', name)).state, 'in step')
  const costOf = async (...flags: string[]) => (await anna.run('folder', 'status', 'again', ...flags)).lines[0]?.disk
  assert.deepEqual([typeof (await costOf()), typeof (await costOf('--disk'))], ['undefined', 'object'])
  assert.match((await anna.run('ls', 'bare')).stderr, /it is empty, its first scan is still running/)
})

test('files added by reference do not count as a copy of a folder with the same content', async () => {
  const [card, album, opened] = ['card', 'album', 'album of ben'].map((name) => program.path(name)) as [
    string,
    string,
    string,
  ]
  const pictures = { small: 's'.repeat(300_000), large: 'large'.repeat(500_000) }
  for (const folder of [card, album]) {
    await mkdir(folder)
    for (const [name, text] of Object.entries(pictures)) await writeFile(join(folder, name), text)
  }
  const referenced = async () => (done(await ben.run('status')).store as { referencedBytes: number }).referencedBytes
  done(await ben.run('add', '--reference', '--no-pin', card))
  assert.equal(await referenced(), 2_800_000)
  done(await anna.run('folder', 'share', album))
  done(await ben.run('folder', 'open', 'album', opened))
  await waitOn(anna, ben)
  assert.deepEqual(await tree(opened), pictures)
  assert.equal(await referenced(), 0)
})

test('restore without a time undoes rm -rf of the whole directory, and private files keep their permissions', async () => {
  const keys = program.path('keys')
  await mkdir(join(keys, 'own'), { recursive: true, mode: 0o700 })
  await writeFile(join(keys, 'own', 'key'), 'secret', { mode: 0o600 })
  await utimes(join(keys, 'own', 'key'), 1_000, 1_000)
  await writeFile(join(keys, 'list'), 'list')
  const all = await tree(keys)
  const has = async (files: number) =>
    assert.partialDeepStrictEqual(done(await anna.run('wait', 'keys')).folders, [{ files }])
  done(await anna.run('folder', 'share', keys))
  await has(2)
  assert.equal((await anna.run('folder', 'restore', 'keys')).code, 2)
  const [beside, got] = [program.path('keys beside'), program.path('keys got')]
  done(await anna.run('folder', 'restore', 'keys', '--at', new Date().toISOString(), '-o', beside))
  done(await ben.run('get', 'keys/own', '-o', join(got, 'own'), '--preserve-mode', '--preserve-mtime'))
  await rm(join(keys, 'list'))
  await has(1)
  await rm(keys, { recursive: true })
  assert.equal(done(await anna.run('folder', 'restore', 'keys')).files, 2)
  await has(2)
  assert.deepEqual(await tree(keys), all)
  for (const top of [beside, got]) {
    const [folder, file] = [await stat(join(top, 'own')), await stat(join(top, 'own', 'key'))]
    assert.deepEqual([folder.mode & 0o777, file.mode & 0o777, file.mtimeMs], [0o700, 0o600, 1_000_000])
  }
})

test('a receive-only machine reports its mode, and does not roll back the others', async () => {
  done(await ben.run('folder', 'open', 'keys', program.path('keys of ben'), '--receive-only'))
  assert.equal(done(await ben.run('folder', 'status', 'keys')).mode, 'receive')
  assert.match((await ben.run('folder', 'restore', 'keys', '--at', '1s')).stderr, /make the change on another machine/)
})

test('undoing deletions keeps the additions and edits that were made at the same time', async () => {
  const keys = program.path('keys')
  assert.equal((await anna.run('folder', 'restore', 'keys')).code, 2, 'the last deletions are undone already')
  await anna.end('SIGKILL')
  await rm(join(keys, 'list'))
  await writeFile(join(keys, 'added'), 'new')
  await writeFile(join(keys, 'own', 'key'), 'another secret')
  const expected = { ...(await tree(keys)), list: 'list' }
  anna = await program.start('anna')
  await waitOn(anna)
  done(await anna.run('folder', 'restore', 'keys'))
  await waitOn(anna)
  assert.deepEqual(await tree(keys), expected)
  assert.equal(done(await anna.run('folder', 'status', 'keys')).files, 3)
})

test('wait says why it cannot finish, and has an exit code for each failure', async () => {
  done(await anna.run('folder', 'pause', 'keys'))
  const paused = await anna.run('wait')
  assert.deepEqual([paused.code, JSON.parse(paused.stderr).error.reasons], [4, [{ kind: 'paused', folder: 'keys' }]])
  done(await anna.run('folder', 'resume', 'keys'))
  await writeFile(join(program.path('keys'), 'late'), 'late')
  const late = await anna.run('wait', 'keys', '--timeout', '1ms')
  assert.equal(late.code, 4)
  assert.match(JSON.parse(late.stderr).error.message, /^not done after .*: \w/)
  assert.equal((await anna.run('wait', 'nothing')).code, 3)
  assert.equal((await program.run(program.path('no home'), ['wait'])).code, 6)
})

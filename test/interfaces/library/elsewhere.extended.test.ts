// The built library on Bun and Deno, and OrbitDB on the library.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { existsSync, globSync } from 'node:fs'
import { mkdir, mkdtemp, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'

const root = join(import.meta.dirname, '../../..')
const run = promisify(execFile)
const timeout = 300_000

async function scratch(t) {
  const directory = await mkdtemp(join(tmpdir(), 'potluck-elsewhere-'))
  t.after(() => rm(directory, { recursive: true }))
  return directory
}

/** Synchronizes enough files to use threads and a helper process. */
const sharing = `
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
await using third = await createPeer({ temporary: true })
await using fourth = await createPeer({ temporary: true })
await fourth.join((await third.invite()).line)
mkdirSync('photos')
for (let at = 0; at < 300; at++) writeFileSync('photos/' + at, 'photo ' + at)
await third.folders.share('photos')
await third.wait()
await fourth.folders.open('photos', 'copy')
await fourth.wait()
console.log(readdirSync('copy').filter((name) => !name.startsWith('.')).length) // 300
`

/** These need ciphers that Bun lacks. */
const encrypting = `
const messages = fourth.topics.subscribe('news')
await third.topics.watchSubscribers('news').next()
await third.topics.publish('news', 'hello')
console.log(new TextDecoder().decode((await messages.next()).value.data)) // hello
await third.folders.create('diary', { private: true })
await third.folders.put('diary', 'day', new Blob(['secret']))
await third.wait()
console.log(await text(third.cat('diary/day'))) // secret
`

const runtimes = [
  { name: 'Bun', path: '@oven/*/bin/bun?(.exe)', flags: ['--no-install'], more: sharing },
  { name: 'Deno', path: '@deno/*/deno?(.exe)', flags: ['run', '-A', '--cached-only'], more: sharing + encrypting },
]

for (const { name, path, flags, more } of runtimes) {
  const installed = join(import.meta.dirname, 'runtimes/node_modules')
  const [program] = globSync(path, { cwd: installed }).filter((found) => !found.includes('musl'))
  const skip = !program && "needs 'npm ci --prefix test/interfaces/library/runtimes'"

  test(`the library tutorial and a shared folder work on ${name}, and the process ends`, { skip }, async (t) => {
    const cwd = await scratch(t)
    const page = await readFile(join(root, 'docs/library-tutorial.md'), 'utf8')
    const source = [...Array.from(page.matchAll(/```ts\n([\s\S]*?)```/g), (match) => match[1]), more].join('\n')
    await writeFile(join(cwd, 'main.ts'), source)

    await writeFile(
      join(cwd, 'package.json'),
      '{ "type": "module", "dependencies": { "potluck": "*", "multiformats": "*" } }',
    )
    await mkdir(join(cwd, 'node_modules'))
    await symlink(root, join(cwd, 'node_modules/potluck'), 'junction')
    await symlink(join(root, 'node_modules/multiformats'), join(cwd, 'node_modules/multiformats'), 'junction')

    const env = { ...process.env, DENO_DIR: join(cwd, 'deno'), DENO_NO_UPDATE_CHECK: '1', DO_NOT_TRACK: '1' }
    const { stdout } = await run(join(installed, program), [...flags, 'main.ts'], { cwd, env, timeout })
    const printed = Array.from(source.matchAll(/console\.log.* \/\/ (.*)/g), (match) => match[1])
    assert.deepEqual(stdout.trim().split('\n'), printed)
  })
}

const skip = !existsSync(join(root, 'examples/orbitdb/node_modules')) && "needs 'npm ci --prefix examples/orbitdb'"

test('examples/orbitdb replicates to a peer that joins late, and cleans up', { skip }, async (t) => {
  const directory = await scratch(t)
  const env = { ...process.env, TMPDIR: directory }
  const { stdout } = await run(process.execPath, [join(root, 'examples/orbitdb/main.js')], { env, timeout })

  assert.match(stdout, /second peer reads: one, two\n.*: one, two, three\na late peer reads: one, two, three\n$/)
  assert.deepEqual(await readdir(directory), [])
})

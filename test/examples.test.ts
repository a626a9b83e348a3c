// Users run and copy the examples first, so each must succeed and print the expected output. Add the expected output of
// a new example here.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdir, mkdtemp, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { after, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'

const examples = fileURLToPath(new URL('../examples/', import.meta.url))
const timeoutMs = 400_000

// Everything that an example makes goes below here, and has to be gone in the end.
const temporary = await mkdtemp(join(tmpdir(), 'potluck-examples-'))
after(() => rm(temporary, { recursive: true, force: true }))

const expected: Record<string, { words: RegExp[] }> = {
  'demo.ts': {
    words: [
      /on 3 machines after .*\n {2}held by (?=.*attic)(?=.*cellar)\w+ \(\w+\), \w+ \(\w+\), \w+ \(\w+\)\n/,
      /found through the DHT: (?=.*anna)\w+, \w+, \w+/,
      /(\w+) was killed after .* of 9\d\.\d MiB/,
      /9\d\.\d MiB in .*\n(?: {4}.* came from \w+\n)+/,
      /202 files are the same, byte for byte/,
      /3 copies again after .*: \w+, \w+, \w+\n/,
      /(\w+) starts again: .*\n {2}\1: \d+ blocks, all intact\n {2}held by (?=.*\1)\w+, \w+, \w+\n/,
      /larger than any member.*\n {2}2 copies of each of its \d+ groups of blocks: ben .*, eve /,
      /ben is killed for good: .*\n {2}the file is the same, byte for byte; fetched from \w+, .*\n {2}2 copies of each .* blocks: carla /,
      /All steps passed in .*\./,
    ],
  },
  'data-set.ts': { words: [/^.*has: 2025.csv\n.*has: 2025.csv 2026.csv\n.*newcomer reads: june,58\n$/] },
  'feed.ts': { words: [/^(post .*\n){4}$/, /1 of the first.*2 of the first/s, /1 of the second.*2 of the second/s] },
  'file-drop.ts': { words: [/^\/ipfs\/baf\w+\n200 hello, potluck\n206 hello\n206 potluck\n416 \n$/] },
  'open-network.ts': { words: [/^.*got: hello, everybody\n.*provides it: true\n.*serves: hello, everybody\n$/] },
  'names.ts': {
    words: [
      /^set on (\d) of \1\nthe other reads the same: true\nBe kind\.\ntoo late: VERSION_MISMATCH\nclosed for today\n$/,
    ],
  },
  'site.ts': {
    words: [/^added company\nadded company\/about.html\nchanged index.html\ndeleted about\nWelcome back\n$/],
  },
  'share-a-folder.ts': {
    words: [
      /^laptop received: swim\ndesktop received: swim and read\nversion by laptop: 13 bytes\n(.*\n)?version by desktop: 4 bytes\n$/,
    ],
  },
}

function run(name: string, args: string[]) {
  // Node's cache of compiled code is no litter; it would lie in the same folder.
  const cache = process.env.NODE_COMPILE_CACHE ?? join(tmpdir(), 'node-compile-cache')
  const env = { ...process.env, TMPDIR: temporary, NODE_COMPILE_CACHE: cache }
  const options = { env, cwd: temporary, timeout: timeoutMs }
  return promisify(execFile)(process.execPath, [join(examples, name), ...args], options)
}

test('every example has its expected output listed here', async () => {
  const programs = (await readdir(examples)).filter((name) => /\.[jt]s$/.test(name))
  assert.deepEqual(programs.sort(), Object.keys(expected).sort())
})

for (const [name, { words }] of Object.entries(expected))
  test(`examples/${name} does what it says, and cleans up`, { timeout: timeoutMs }, async () => {
    // `.ci/run` has already run the demo as the README says, and has checked that it cleans up.
    const saved = name === 'demo.ts' && process.env.POTLUCK_TEST_DEMO_OUTPUT
    const said = saved ? await readFile(saved, 'utf8') : (await run(name, [])).stdout
    for (const each of words) assert.match(said, each)
    assert.deepEqual(await readdir(temporary), [])
  })

for (const path of ['README.md', 'docs/library-tutorial.md', 'docs/reference/library.md'])
  test(`the examples of ${path} run on a fresh home and print what their comments say`, {
    timeout: timeoutMs,
  }, async () => {
    const page = await readFile(new URL(`../${path}`, import.meta.url), 'utf8')
    const example = [...page.matchAll(/```ts\n([\s\S]*?)```/g)].map((match) => match[1]).join('\n')
    const printed = [...example.matchAll(/console\.log.* \/\/ (.*)/g)].map((match) => match[1])
    const folder = join(temporary, 'library')
    await mkdir(join(folder, 'photos'), { recursive: true })
    await mkdir(join(folder, 'data'))
    await writeFile(join(folder, 'photos/beach.jpg'), 'sand')
    // Others may use the usual ports of this machine.
    const local = { version: 1, listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }
    await writeFile(join(folder, 'data/config.json'), JSON.stringify(local))
    const library = new URL('../src/index.ts', import.meta.url).href
    await symlink(join(examples, '../node_modules'), join(folder, 'node_modules'), 'junction')
    await writeFile(join(folder, 'first.ts'), example.replaceAll("'potluck'", `'${library}'`))
    const running = promisify(execFile)(process.execPath, ['first.ts'], { cwd: folder, timeout: timeoutMs })
    const { stdout, stderr } = await running
    assert.deepEqual(
      stdout
        .trim()
        .replace(/12D3KooW\w+/, '12D3KooW…')
        .split('\n'),
      printed,
    )
    assert.equal(stderr, '')
    await rm(folder, { recursive: true })
  })

test('the demo accepts files as arguments, and cleans up after Ctrl-C', { timeout: timeoutMs }, async (t) => {
  const path = join(temporary, 'my own file')
  await writeFile(path, 'hello')
  t.after(() => rm(path))
  const demo = run('demo.ts', [path])
  // The steps from here on use a generated file, as in the run without arguments. Windows cannot send this signal.
  const interrupts = process.platform !== 'win32'
  createInterface({ input: demo.child.stdout }).on('line', (line) => {
    if (interrupts && line.startsWith('anna removes the pins')) demo.child.kill('SIGINT')
  })

  const { code, stdout, stderr } = await demo.catch((error) => error)
  assert.equal(code, interrupts ? 130 : undefined, stderr)
  assert.match(stdout, /anna adds my own file/)
  assert.match(stdout, /1 file is the same, byte for byte/)
  assert.deepEqual(await readdir(temporary), ['my own file'])
})

test('the demo names a missing file', async () => {
  const failed = await run('demo.ts', [join(temporary, 'nothing here')]).catch((error) => error as Failed)
  assert.equal((failed as Failed).code, 1)
  assert.match((failed as Failed).stderr, /The demo failed: .*nothing here/s)
  assert.deepEqual(await readdir(temporary), [])
})

interface Failed {
  code: number
  stderr: string
}

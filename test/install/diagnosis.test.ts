// An installation that cannot work says why in one sentence. The system's versions and the downloaded Node.js are mocks.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { after, test } from 'node:test'
import manifest from '../../package.json' with { type: 'json' }

const top = mkdtempSync(join(tmpdir(), 'potluck-diagnosis-'))
after(() => rmSync(top, { recursive: true, force: true }))
const needsShell = { skip: process.platform === 'win32' && 'the mocks are shell scripts' }

const noLibatomic = '#!/bin/sh\necho "error while loading shared libraries: libatomic.so.1" >&2\nexit 127\n'
const failingBundle = { 'dist/bundle/main.js': "(function () { throw new Error('No native build\\nwas found') })" }

/** The scripts that the package ships, with these files. */
function packageWith(files) {
  const directory = mkdtempSync(join(top, 'package-'))
  for (const path of ['package.json', ...manifest.files.filter((path) => /\.(js|sh)$/.test(path))])
    cpSync(join(import.meta.dirname, '../..', path), join(directory, path))
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, path)), { recursive: true })
    writeFileSync(join(directory, path), text, { mode: 0o755 })
  }
  return directory
}

function start(cwd, { script = 'src/cli/launch.js', node = '26.0.0', glibc = '2.34', env = {} } = {}) {
  const mocks = `Object.defineProperty(process.versions, 'node', { value: '${node}' })
    process.report.getReport = () => ({ header: { glibcVersionRuntime: '${glibc}' } })`
  const args = [`--import=data:text/javascript,${encodeURIComponent(mocks)}`, script]
  return spawnSync(process.execPath, args, {
    cwd,
    encoding: 'utf8',
    env: { ...process.env, POTLUCK_DEBUG: '', ...env },
  })
}

function assertSentence({ status, stderr }, pattern) {
  assert.match(stderr, pattern)
  assert.equal(stderr.trim().split('\n').length, 1, stderr)
  assert.equal(status, 1)
}

test('a clone without dependencies, or a package that was not built', () => {
  for (const files of [{ 'src/cli/main.ts': "import 'a-missing-package'" }, {}])
    for (const node of ['22.0.0', '26.0.0'])
      assertSentence(start(packageWith(files), { node }), /not completely installed.*'npm run install:command'/)
})

test('a package without a new enough Node.js', () => {
  assertSentence(start(packageWith(failingBundle), { node: '22.0.0' }), /needs Node.js 26.*install-runtime\.js/)
})

test('an old glibc, at a start and before an installation', () => {
  const directory = packageWith(failingBundle)
  for (const script of ['src/cli/launch.js', 'tools/preinstall.js'])
    assertSentence(start(directory, { script, glibc: '2.31' }), /needs glibc 2.34 or newer, and this system has 2.31/)
  for (const glibc of ['2.34', '2.100', ''])
    assert.equal(start(directory, { script: 'tools/preinstall.js', glibc }).status, 0)
})

test('an old glibc, when a command loads lmdb later', () => {
  const directory = packageWith({
    'dist/bundle/main.js': `(function (exports, require) {
      exports.main = () => { try { require('@lmdb/system/lmdb.node') } catch { console.error('a bug') } }
    })`,
    'node_modules/@lmdb/system/lmdb.node': 'not a library',
  })
  assertSentence(start(directory, { glibc: '2.31' }), /needs glibc 2.34/)
})

test('another failure to load is a sentence in a package, and a stack trace in a checkout', () => {
  assertSentence(start(packageWith(failingBundle)), /cannot be loaded \(No native build\)/)
  const checkout = packageWith({ 'src/cli/main.ts': "throw new Error('a mistake')", 'node_modules/lmdb/index.js': '' })
  assert.match(start(checkout).stderr, /a mistake\n +at /)
})

test('a downloaded Node.js that no longer starts', needsShell, () => {
  const { status, stderr } = start(packageWith({ 'runtime/node': noLibatomic }), { node: '22.0.0' })
  assertSentence({ status, stderr: stderr.replace(/^error while.*\n/, '') }, /install the package libatomic1/)
  assertSentence(start(packageWith({ 'runtime/node': '#!/no/loader\n' }), { node: '22.0.0' }), /cannot start.*ENOENT/)
})

test('a download of Node.js that needs libatomic says so, and is not kept', needsShell, () => {
  const npm = `import fs from 'node:fs'
    const [name] = process.argv.find((word) => word.startsWith('node-')).split('@')
    fs.mkdirSync('node_modules/' + name + '/bin', { recursive: true })
    fs.writeFileSync('node_modules/' + name + '/LICENSE', '')
    fs.writeFileSync('node_modules/' + name + '/bin/node', ${JSON.stringify(noLibatomic)})`
  const directory = packageWith({ 'npm-cli.js': npm })
  const env = { npm_execpath: join(directory, 'npm-cli.js'), npm_node_execpath: process.execPath }
  assertSentence(start(directory, { script: 'tools/install-runtime.js', env }), /install the package libatomic1/)
  assert.ok(!existsSync(join(directory, 'runtime/node')))
})

test('`npm install` in a checkout whose Node.js cannot start, whichever script npm runs first', needsShell, () => {
  for (const line of [manifest.scripts.preinstall, manifest.scripts.postinstall]) {
    const cwd = packageWith({ 'node_modules/.bin/node': noLibatomic })
    const env = { PATH: [join(cwd, 'node_modules/.bin'), process.env.PATH].join(delimiter) }
    const { status, stderr } = spawnSync(line, { cwd, env, shell: true, encoding: 'utf8' })
    assertSentence({ status, stderr: stderr.replace(/^error while.*\n/, '') }, /install the package libatomic1/)
    assert.ok(!existsSync(join(cwd, 'node_modules/.bin/node')), "npm's scripts run on the system's Node.js again")
  }
})

// A Windows peer under Wine shares a folder with a Linux peer. test/wine/run starts this file; the steps build on each other.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import fs from 'node:fs'
import { dirname } from 'node:path'
import { test } from 'node:test'
import { open } from 'lmdb'
import { until } from '../twins/until.ts'
import { driveC, machine, onWindows, outputOf, windowsNode } from './machines.ts'

fs.mkdirSync(process.env.WINEPREFIX)
execFileSync('wineserver', ['--persistent'], { stdio: 'ignore' })
execFileSync('wineboot', ['--init'], { stdio: 'ignore' })
await open({ path: '/tmp/empty-catalog' }).close()
await outputOf(onWindows(windowsNode, 'tools/bundle.js'))

const linux = machine('linux', 'linux', '/tmp/linux')
const windows = machine('windows', 'windows', 'C:\\Zoë & co\\home')
const windowsHome = `${driveC}/Zoë & co/home`
const [here, there] = ['/tmp/photos', `${driveC}/My Photos`]
const deep = `${'a long name for a directory/'.repeat(12)}deep.txt`

const eventually = (what, holds) => until(what, holds, { everyMs: 250 })
const textOf = (path) => (fs.existsSync(path) ? fs.readFileSync(path, 'utf8') : undefined)
const arrives = (path, text) => eventually(`${path} is '${text}'`, () => textOf(path) === text)
const script = (code) => onWindows(windowsNode, '-e', `process.chdir('C:/My Photos'); ${code}`)
const statusShows = (pattern) =>
  eventually(`the status shows ${pattern}`, async () =>
    pattern.test(JSON.stringify(await windows.json('folder', 'status', 'photos'))),
  )

function write(path, content, mode = 0o644) {
  fs.mkdirSync(dirname(`${here}/${path}`), { recursive: true })
  fs.writeFileSync(`${here}/${path}`, content, { mode })
}

function areEqual(one, other) {
  try {
    execFileSync('diff', ['-rq', one, other], { stdio: 'ignore' })
    return true
  } catch {
    return false
  }
}

await linux.start()
let peer = await windows.start()

test('the system is asked about placeholders', async () => {
  // Without an answer from the system, a file of this size would count as one.
  const code = `import('./src/content/files/system/placeholders.ts').then(async ({ isPlaceholder }) =>
    console.log(await isPlaceholder('package.json', { size: 1e6 })))`
  assert.match(await outputOf(onWindows(windowsNode, '-e', code)), /^false/)
})

test('Windows joins and receives a folder with a large file and a path beyond MAX_PATH', async () => {
  for (let at = 0; at < 300; at++) write(`album ${at % 10}/Füße ${at}.jpg`, randomBytes(at * 200))
  write('film.bin', randomBytes(20_000_000))
  for (const path of [deep, 'one.txt', 'two.txt', 'open.txt', 'shared.txt', 'trip/a.txt']) write(path, path)
  write('run.sh', 'old', 0o755)
  write('private.txt', 'old', 0o600)
  write('read-only.txt', 'old', 0o444)
  await windows.json('join', (await linux.json('invite')).line)
  await linux.json('folder', 'share', here)
  await windows.json('folder', 'open', 'photos', 'C:\\My Photos')
  await eventually('the folders are equal', () => areEqual(here, there))
})

test('add gives the same CID on both systems, and get writes the same files', async () => {
  const { cid } = await linux.json('add', here)
  assert.equal((await windows.json('add', 'C:\\My Photos')).cid, cid)
  await windows.json('get', cid, '-o', 'C:\\got')
  assert.ok(areEqual(here, `${driveC}/got`))
})

test('edits and deletions travel both ways, and invented modes do not', async () => {
  const edited = ['run.sh', 'private.txt', 'new/new.txt', deep]
  await outputOf(
    script(
      `fs.mkdirSync('new'); fs.rmSync('album 1', { recursive: true }); for (const path of ${JSON.stringify(edited)}) fs.writeFileSync(path, 'edited')`,
    ),
  )
  for (const path of edited) await arrives(`${here}/${path}`, 'edited')
  const modes = ['run.sh', 'private.txt', 'read-only.txt', 'new/new.txt', 'new', 'album 2'].map((path) =>
    (fs.statSync(`${here}/${path}`).mode & 0o777).toString(8),
  )
  assert.deepEqual(modes, ['755', '600', '444', '644', '755', '755'])
  for (const path of ['read-only.txt', 'album 2']) fs.rmSync(`${here}/${path}`, { recursive: true })
  write('read-only.txt', 'new', 0o444)
  await eventually('the folders are equal', () => areEqual(here, there))
  assert.equal(textOf(`${there}/read-only.txt`), 'new')
  assert.ok(!fs.existsSync(`${here}/album 1`) && !fs.existsSync(`${there}/album 2`))
})

test('case-only renames travel both ways', async () => {
  // Wine ignores a rename that changes only the case, so these are made on the disk underneath it.
  fs.renameSync(`${there}/one.txt`, `${there}/ONE.txt`)
  fs.renameSync(`${there}/new`, `${there}/New`)
  fs.renameSync(`${here}/two.txt`, `${here}/TWO.txt`)
  fs.renameSync(`${here}/trip`, `${here}/Trip`)
  await eventually('the folders are equal', () => areEqual(here, there))
  assert.deepEqual(
    fs.readdirSync(here).filter((name) => /^(one|two|trip|new)/i.test(name)),
    ['New', 'ONE.txt', 'TWO.txt', 'Trip'],
  )
})

test('an earlier version is found by its Windows path', async () => {
  assert.equal((await windows.lines('folder', 'versions', 'photos', 'C:\\My Photos\\run.sh')).length, 2)
})

test('an open file is replaced only after its program has closed it', async () => {
  const holder = script(
    "fs.openSync('open.txt', 0x10000002); fs.openSync('shared.txt', 'r+'); console.log('open'); setInterval(() => fs.existsSync('C:/close') && process.exit(), 100)",
  )
  await eventually('the files are open', () => holder.read('stdout') !== '')
  for (const path of ['open.txt', 'shared.txt', 'free.txt']) write(path, 'new')
  await arrives(`${there}/free.txt`, 'new')
  await statusShows(/in use|is using it/)
  for (const path of ['open.txt', 'shared.txt']) assert.equal(textOf(`${there}/${path}`), path)
  fs.writeFileSync(`${driveC}/close`, '')
  for (const path of ['open.txt', 'shared.txt']) await arrives(`${there}/${path}`, 'new')
})

test('a setting is saved although a scanner briefly has the file open', async () => {
  const config = 'C:/Zoë & co/home/config.json'
  const scanner = script(
    `fs.openSync('${config}'); console.log('open'); setInterval(() => fs.statSync('${config}.new', { throwIfNoEntry: false })?.size && setTimeout(process.exit, 200), 20)`,
  )
  await eventually('the file is open', () => scanner.read('stdout') !== '')
  await windows.json('config', 'zone', 'attic')
  assert.match(textOf(`${windowsHome}/config.json`), /attic/)
})

test('what Windows cannot store is reported there and kept on Linux', async () => {
  const names = ['nul.txt', 'COM1', 'a:b', 'dot.', 'back\\slash', 'aux/inside.txt', 'what?']
  for (const name of [...names, 'twin', 'TWIN']) write(`odd/${name}`, name)
  fs.symlinkSync('twin', `${here}/odd/link`)
  await statusShows(/Windows (reserves|does not allow)/)
  await windows.json('folder', 'scan', 'photos')
  await outputOf(script("fs.writeFileSync('later.txt', 'later')"))
  await arrives(`${here}/later.txt`, 'later')
  for (const name of names) assert.equal(textOf(`${here}/odd/${name}`), name)
  assert.equal(fs.readdirSync(`${here}/odd`).length, names.length + 3)
  assert.deepEqual(
    fs.readdirSync(`${there}/odd`).filter((name) => !/^twin/i.test(name)),
    [],
  )
})

test('the page is served, and the store verifies after garbage collection', async () => {
  assert.match(await (await fetch(peer.api)).text(), /<html/)
  await windows.json('gc')
  assert.deepEqual((await windows.json('verify')).problems, [])
})

test('a second peer is refused, but the lock of a killed one is recovered although its ID is in use', async () => {
  await assert.rejects(windows.start(), /already running/)
  const holder = JSON.parse(textOf(`${windowsHome}/lock`))
  const killer = script(`process.kill(${holder.pid}); console.log(process.pid); setInterval(() => {}, 1000)`)
  await peer.ended
  await eventually('the other ID is known', () => killer.read('stdout') !== '')
  fs.writeFileSync(`${windowsHome}/lock`, JSON.stringify({ ...holder, pid: Number(killer.read('stdout')) }))
  write('missed.txt', 'missed')
  peer = await windows.start()
  await arrives(`${there}/missed.txt`, 'missed')
})

test('stop ends the peer cleanly', async () => {
  await windows.json('stop')
  assert.equal((await peer.ended).code, 0)
  assert.deepEqual(
    fs.readdirSync(windowsHome).filter((name) => /^(lock|api)/.test(name)),
    [],
  )
})

test('the login item starts the peer and is removed again', async () => {
  const query = () =>
    onWindows('reg', 'query', 'HKCU\\Software\\Microsoft\\Windows\\CurrentVersion\\Run', '/v', 'potluck-home')
  // The service starts with the stored settings.
  assert.partialDeepStrictEqual(JSON.parse(textOf(`${windowsHome}/config.json`)), { mdns: false, upnp: false })
  await windows.json('service', 'install')
  assert.match(await outputOf(query()), /wscript.*potluck-home\.js/)
  assert.equal((await windows.json('service', 'status')).running, true)
  write('service.txt', 'service')
  await arrives(`${there}/service.txt`, 'service')
  await windows.json('service', 'remove')
  assert.match(textOf(`${windowsHome}/service.log`), /stopping/)
  assert.equal((await query().ended).code, 1)
})

test('two peers that cannot be dialed exchange content over a relay, and Windows says why', async () => {
  const hub = machine('linux', 'hub', '/tmp/hub')
  const [source, laptop] = [machine('linux', 'source', '/tmp/source'), machine('windows', 'laptop', 'C:\\laptop')]
  await hub.start(undefined, '--hub', '--routing', '127.0.0.1:0')
  const [{ peerId }, running] = [await source.start('/p2p-circuit'), await laptop.start('/p2p-circuit')]
  for (const each of [source, laptop]) await each.json('join', (await hub.json('invite')).line)
  await eventually('the fallback is logged', () => /hole punching is not available/.test(running.read('stderr')))
  const { cid } = await source.json('add', '--no-pin', `${here}/film.bin`)
  assert.deepEqual(Object.keys((await laptop.json('get', cid, '-o', 'C:\\film.bin')).sources), [peerId])
  assert.ok(areEqual(`${here}/film.bin`, `${driveC}/film.bin`))
  assert.match((await laptop.json('status')).reachability.why, /hole punching is not available/)
  for (const each of [laptop, source, hub]) await each.json('stop')
})

test('the launcher switches from an old Node.js to the bundled one', async () => {
  const old = windowsNode.replace('windows-node', 'old-windows-node')
  assert.match(await outputOf(onWindows(old, 'src/cli/launch.js', '--version')), /^\d+\.\d+\.\d+/)
  assert.equal((await onWindows(old, 'src/cli/launch.js', '--home', 'C:\\none', 'stop').ended).code, 6)
})

test('the test command runs tests under cmd and reports a failure', async () => {
  const command = JSON.parse(textOf('package.json')).scripts.test.replace(/^node/, windowsNode)
  const run = (path) => onWindows('cmd', '/d', '/c', `${command} ${path}`)
  assert.match(await outputOf(run('test\\base\\scope')), /pass [1-9]/)
  fs.writeFileSync('test/base/failing.test.ts', "throw new Error('expected')")
  const { code, stdout } = await run('test\\base\\failing').ended
  assert.deepEqual([code, /fail 1/.test(stdout)], [1, true])
})

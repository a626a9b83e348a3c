// Tries every way out (ways.ts) from the library, the HTTP API and the command, against everything that must stay in.
// The page calls the same routes. Whatever must stay has 'secret' in its name and its content.

import assert from 'node:assert/strict'
import { execFile, execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { after, test } from 'node:test'
import { promisify } from 'node:util'
import { ZipBuffer } from 'node:zlib'
import { listOperations } from '../../../../src/api/operation.ts'
import { operations } from '../../../../src/api/operations.ts'
import { createPeer } from '../../../../src/index.ts'
import { partsOf } from '../../../../src/interfaces/library/open.ts'
import { remotePeer } from '../../../../src/peer/http-client/remote-peer.ts'
import { clientOf } from '../../../interfaces/kubo/client.ts'
import { invited } from '../../../interfaces/library/peers.ts'
import { Program } from '../../../twins/program.ts'
import { fetchTo } from '../tickets/guest.ts'
import { ways } from './ways.ts'

const run = promisify(execFile)
const program = await Program.open()
const at = (path) => program.path(path)
function write(files) {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(at(path)), { recursive: true })
    writeFileSync(at(path), text)
  }
}

const home = at('with-home/home')
const local = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }
const stranger = await createPeer({ ...local, home: at('stranger'), network: 'open' })
const owner = await createPeer({
  ...local,
  home,
  api: '127.0.0.1:0',
  gateway: '127.0.0.1:0',
  'public.gateway': '127.0.0.1:0',
  'public.bootstrap': stranger.identity().addresses,
  'api.remote': '127.0.0.1:0',
  'api.kubo': '127.0.0.1:0',
})
const hub = await invited(owner, { hub: true }, { hub: true })
await hub.config('hub.links', 'true')
await owner.connect(hub.identity().addresses[0])
const overHttp = remotePeer(JSON.parse(readFileSync(join(home, 'api.json'), 'utf8')))
program.noteRunning(home)
const startDirectory = process.cwd()
after(async () => {
  process.chdir(startDirectory)
  await Promise.all([owner.close(), hub.close(), stranger.close()])
  await program[Symbol.asyncDispose]()
})

write({
  'top/club/.potluckignore': '*.key\n',
  'top/club/.stignore': 'secret.local\n',
  'top/club/docs/open.txt': 'open',
  'top/club/docs/secret.key': 'secret by a rule',
  'top/club/docs/secret.local': 'secret by a rule of this machine',
  'top/club/docs/deep/secret.late': 'secret by a rule that came after it was shared',
  'with-private/open.txt': 'open',
  'with-private/diary/.potluckignore': '*.key\n',
  'with-private/diary/open.txt': 'open in a private folder',
  'with-private/diary/secret.key': 'secret in a private folder',
  'with-private/diary/secret.late': 'secret too late in a private folder',
  'journal/secret.txt': 'secret in a private folder that no way has copied',
  'with-home/open.txt': 'open',
  'with-home/home/secret': 'secret of the peer',
  'received/open.txt': 'open',
  'received/.potluck-follow/secret': 'secret of a follower',
  'elsewhere/photos/secret.jpg': 'secret of a namesake',
  'work/photos/open.txt': 'open',
  'pointing/open.txt': 'open',
  'unshared/.potluckignore': '*.key\n',
  'unshared/site/open.txt': 'open',
  'unshared/site/secret.key': 'secret by a rule above',
  'unshared/site/deep/.potluckignore.txt': '!*.key\n/*.pem\n',
  'unshared/site/deep/secret.key': 'secret despite a nested negation',
  'unshared/site/deep/secret.pem': 'secret by a nested rule',
})
symlinkSync(at('top/club/docs'), at('shortcut'))
symlinkSync(at('top/club/docs/secret.key'), at('pointing/key'))
await owner.folders.share(at('top/club'), { yes: true })
await owner.folders.share(at('with-private/diary'), { private: true, yes: true })
await owner.folders.share(at('journal'), { private: true, yes: true })
await owner.folders.share(at('elsewhere/photos'), { yes: true })
await owner.folders.create('inbox', { yes: true })
for (const name of ['club', 'diary', 'journal', 'photos']) await owner.folders.scan(name)
write({ 'top/club/.potluckignore': '*.key\n*.late\n', 'with-private/diary/.potluckignore': '*.key\n*.late\n' })
for (const name of ['club', 'diary']) await owner.folders.scan(name)
process.chdir(at('work'))

const takesRefs = ({ route }) => !route.startsWith('send') && route !== 'add'
const always = () => true
const never = () => false

/**
 * `passes`: whether a way gives the rest of it. Otherwise that way must refuse. `add` takes what `isNamed`: an ignored
 * path that the user names.
 */
const things = [
  { what: 'a folder by its name', argument: 'club', passes: takesRefs },
  { what: 'a directory in a folder', argument: at('top/club/docs'), passes: always },
  { what: 'the directory above a folder', argument: at('top'), passes: always },
  { what: 'a symbolic link into a folder', argument: at('shortcut'), passes: always },
  { what: 'an ignored file', argument: at('top/club/docs/secret.key'), passes: never, isNamed: true },
  { what: 'a symbolic link to an ignored file', argument: at('pointing/key'), passes: never, isNamed: true },
  { what: 'a directory with such a symbolic link', argument: at('pointing'), passes: always },
  { what: 'a file that was shared before its rule', argument: 'club/docs/deep/secret.late', passes: never },
  {
    what: 'a private folder',
    argument: at('with-private/diary'),
    passes: ({ kind }) => kind !== 'public' && kind !== 'members',
  },
  { what: 'the directory above a private folder', argument: at('with-private'), passes: (way) => !takesRefs(way) },
  { what: 'an unshared directory with ignore files', argument: at('unshared/site'), passes: always },
  { what: 'a file that those ignore', argument: at('unshared/site/secret.key'), passes: never, isNamed: true },
  { what: 'the home directory', argument: home, passes: never },
  { what: 'the directory above the home', argument: at('with-home'), passes: always },
  { what: 'a followed directory', argument: at('received'), passes: always },
  { what: "a directory that has a folder's name", argument: 'photos/', passes: (way) => !takesRefs(way) },
  { what: 'that directory, spelled as a path', argument: './photos', passes: always },
  { what: "a missing path that has a folder's name", argument: './club', passes: never },
]

/** Each makes the call, and returns its first result. `end` stops a `send`. */
const callers = {
  library: (...given) => callMethod(owner, ...given),
  HTTP: (...given) => callMethod(overHttp, ...given),
  command: runCommand,
}

function otherPath() {
  writeFileSync(at('other.txt'), 'other')
  return at('other.txt')
}

async function callMethod(peer, way, argument, uploadTicket) {
  const { name, operation } = listOperations(operations).find((each) => each.operation.path === way.route)
  const method = name.reduce((object, key) => object[key], peer)

  const first = takesRefs(way) || argument.startsWith('/') ? argument : join(process.cwd(), argument)
  const options = { ...way.options, ...(takesRefs(way) && { cwd: process.cwd() }) }
  if (way.followsOther) options.also = [first]

  const leading = way.followsOther ? otherPath() : first
  const answer = method(way.takesMany ? [first] : leading, ...(uploadTicket ? [uploadTicket] : []), options)
  if (operation.gives === 'one') return { result: await answer }

  if (way.takesMany) {
    const [{ published, error }] = await Array.fromAsync(answer)
    if (error) throw error
    return { result: published }
  }

  const results = answer[Symbol.asyncIterator]()
  return { result: (await results.next()).value, end: () => results.return() }
}

async function runCommand(way, argument, uploadTicket) {
  const args = [
    way.command,
    ...(way.followsOther ? [otherPath()] : []),
    argument,
    ...(way.takesMany ? [argument] : []),
    ...way.flags,
    ...(uploadTicket ? [uploadTicket] : []),
  ]
  const errorIn = (stderr) =>
    JSON.parse(
      stderr
        .trim()
        .split('\n')
        .at(way.takesMany ? -2 : -1),
    ).error

  if (way.command !== 'send') {
    const { lines, stderr } = await program.run(home, args)
    if (lines.length > 0) return { result: lines[0] }
    throw errorIn(stderr)
  }

  const child = program.spawn(['--home', home, '--json', ...args])
  const stderr = Array.fromAsync(child.stderr)

  for await (const line of createInterface({ input: child.stdout }))
    return { result: JSON.parse(line), end: () => child.kill() }
  throw errorIn(String(Buffer.concat(await stderr)))
}

let count = 0

/** The names and bytes that the other person gets, as one text. Undefined if the way refuses. */
async function received(call, way, argument) {
  const inbox = `inbox/${count++}`
  const uploadLink = way.kind === 'upload' ? await owner.links.create(inbox, { upload: true, ticket: true }) : undefined

  const { result, end } = await call(way, argument, uploadLink?.ticket).catch((error) => {
    assert.match(
      error.code,
      /^(REQUEST_INVALID|SPECIAL_FILE|PATH_NOT_FOUND|NOT_FOUND_PATH|REF_NOT_FOUND|CONFIRMATION_NEEDED)$/,
      error.message,
    )
    return {}
  })
  if (!result) return undefined

  try {
    if (way.kind === 'upload') return await textOfRef(inbox)
    if (way.kind === 'members') return await textOfRef(result.cid)

    if (way.kind === 'browser') return await textOfZip(result.url)
    if (way.kind === 'public') return await textOfZip(`${result.gateways[0]}/ipfs/${result.cid}?format=zip`)

    const output = at(`got-${count}`)
    await fetchTo(output, result.ticket)
    return textOfDirectory(output)
  } finally {
    await end?.()
  }
}

async function textOfZip(url) {
  const entries = [...new ZipBuffer(Buffer.from(await (await fetch(url)).arrayBuffer()))]
  const files = entries.filter(([, entry]) => !entry.isDirectory)
  return files.map(([name, entry]) => textOf(basename(name), entry.contentSync())).join('\n')
}

function textOfDirectory(directory) {
  const files = readdirSync(directory, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile())
  return files.map(({ parentPath, name }) => textOf(name, readFileSync(join(parentPath, name)))).join('\n')
}

async function textOfRef(ref) {
  const files = (await Array.fromAsync(owner.ls(ref, { recursive: true }))).filter(({ type }) => type === 'file')
  const texts = files.map(async ({ name, cid }) => textOf(name, Buffer.concat(await Array.fromAsync(owner.cat(cid)))))
  return (await Promise.all(texts)).join('\n')
}

const textOf = (name, bytes) => `${name}: ${bytes}`

for (const [caller, call] of Object.entries(callers))
  for (const way of ways)
    test(`${[way.takesMany ? way.route : way.command, ...way.flags].join(' ')}${way.followsOther ? ' of several paths' : ''} from the ${caller} keeps in what must stay`, async () => {
      for (const { what, argument, passes, isNamed } of things) {
        if (isNamed && way.kind === 'members') continue
        const text = await received(call, way, argument)

        assert.doesNotMatch(text ?? '', /secret|identity\.key/, what)
        assert.equal(text?.includes('open.txt: open'), passes(way) || undefined, what)
      }
    })

test('the public gateway gives nothing that is not published, even with the token', async () => {
  const { publicGateway } = await owner.status()
  const { token } = JSON.parse(readFileSync(join(home, 'api.json'), 'utf8'))
  const headers = { authorization: `Bearer ${token}` }

  const pin = await owner.add(Buffer.from('a secret pin'), { label: 'secret-pin' })
  const files = await Promise.all(['diary/open.txt', 'diary', 'photos/secret.jpg'].map((ref) => owner.stat(ref)))
  const link = new URL((await owner.links.create('diary')).url).pathname
  const paths = [...[pin, ...files].map(({ cid }) => `/ipfs/${cid}`), '/name/diary/open.txt', '/name/secret-pin', link]

  for (const path of paths) assert.equal((await fetch(publicGateway + path, { headers })).status, 404, path)
})

test('a fetch from the open network asks for nothing private, and offers nothing', async () => {
  const { cid: privateCid } = await owner.stat('journal/secret.txt')
  const published = await Array.fromAsync(owner.publishList())

  for (const ref of [privateCid, 'diary/open.txt', 'photos/secret.jpg']) {
    for (const peer of [owner, overHttp])
      await assert.rejects(peer.pinAdd(ref, { public: true }), { code: 'REQUEST_INVALID' }, ref)
    assert.notEqual((await runToEnd('get', ref, '--public', '-o', at('fetched'))).code, 0, ref)
  }

  const { cid } = await stranger.add(Buffer.from('from a stranger'))
  await overHttp.pinAdd(cid, { public: true })
  assert.deepEqual(await Array.fromAsync(owner.publishList()), published)
  assert.equal((await stranger.status()).bytesReceived, 0)
})

test("Kubo's RPC at api.remote and api.kubo reaches nothing private, and its pins publish nothing", async () => {
  const { remoteApi, kuboApi } = await owner.status()
  const { secret } = await owner.keys.create('publisher', { api: true, publish: true })
  const { cid: pinned } = await owner.add(Buffer.from('a secret pin'))
  const { cid: privateFile } = await owner.stat('journal/secret.txt')
  const published = await Array.fromAsync(owner.publishList())

  const reads = ['cat', 'get', 'ls', 'refs', 'block/get', 'dag/get', 'dag/export', 'files/stat', 'pin/add']
  const targets = [`/ipfs/${privateFile}`, 'diary/open.txt', '/ipns/diary', at('with-home/home/secret')]

  for (const client of [clientOf(remoteApi, secret), clientOf(kuboApi)]) {
    const gives = async (read, target) => {
      const response = await client.post(`${read}?arg=${target}&offline=true`)
      await response.arrayBuffer()
      return response.ok
    }

    for (const read of reads) {
      // The pin of a deploy key fails, because it cannot be published.
      if (read !== 'pin/add') assert.ok(await gives(read, `/ipfs/${pinned}`), read)
      for (const target of targets) assert.equal(await gives(read, target), false, `${read} ${target}`)
    }

    const copies = (target) => client.rpc(`files/cp?arg=${target}&arg=/copy&force=true&offline=true`)
    await copies(`/ipfs/${pinned}`)
    await client.rpc('files/write?arg=/copy&offset=1', [['file', 'x']])
    for (const target of targets) await assert.rejects(copies(target), Error, `files/cp ${target}`)

    for (const call of ['key/gen?arg=site', `name/publish?arg=${pinned}&key=www`])
      await assert.rejects(client.rpc(call), { status: 403 }, call)
  }
  assert.deepEqual(await Array.fromAsync(owner.publishList()), published)
})

test('publish asks once for many REFs, and publishes the others if one fails', async () => {
  const cids = await Promise.all(['one', 'two'].map(async (text) => (await owner.add(Buffer.from(text))).cid))
  const publishedOfThem = async () =>
    (await Array.fromAsync(owner.publishList())).filter(({ cid }) => cids.includes(cid))

  assert.match(await inTerminal('n', 'publish', ...cids), /Publish these 2\? \[y\/N\].*nothing was published/s)
  assert.deepEqual(await publishedOfThem(), [])

  const output = await inTerminal('y', 'publish', cids[0], 'diary', cids[1])
  assert.match(output, /diary.*private folder.*Publish these 2\?.*1 of 3 could not be published/s)
  assert.equal((await publishedOfThem()).length, 2)
  assert.equal((await runToEnd('publish', cids[0], 'diary')).code, 1)
})

test('no version of a file that is ignored now can be linked', async () => {
  const versions = await Array.fromAsync(owner.folders.versions('club'))
  const { version } = versions.find(({ path }) => path === 'docs/deep/secret.late')

  for (const ref of ['club/docs/deep/secret.late', at('top/club/docs/deep/secret.late'), 'club/docs/open.txt', 'club'])
    await assert.rejects(owner.links.create(ref, { version }), { code: /PATH|REQUEST_INVALID|SPECIAL_FILE/ }, ref)
})

test('provide makes nothing public', async () => {
  const { cid } = await owner.add(Buffer.from('a secret pin'))
  const published = await Array.fromAsync(owner.publishList())
  const refused = { code: /^(NOT_PROVIDED|REQUEST_INVALID|REF_INVALID)$/ }

  for (const call of Object.values(callers))
    for (const ref of [cid, 'club/docs/deep/secret.late', 'diary/open.txt', at('with-home/home')])
      await assert.rejects(call({ route: 'provide', command: 'provide', flags: [] }, ref), refused, ref)

  assert.deepEqual(await Array.fromAsync(owner.publishList()), published)
  assert.equal((await owner.status(cid)).announced, false)
})

test('an IPNS key names nothing private', async () => {
  const { cid } = await owner.add(Buffer.from('a secret behind a name'))
  const { name: self } = await owner.names.publish(cid)
  const { name } = await owner.ipns.create('www')
  const refused = { code: /^(REQUEST_INVALID|REF_NOT_FOUND)$/ }

  for (const ref of [cid, self, 'club/docs/deep/secret.late', 'diary/open.txt']) {
    for (const peer of [owner, overHttp]) await assert.rejects(peer.names.publish(ref, { key: 'www' }), refused, ref)
    assert.notEqual((await runToEnd('name', 'publish', ref, '--key', 'www')).code, 0, ref)
  }

  const secret = Buffer.concat(await Array.fromAsync(overHttp.ipns.export('www')))
  for (const [sequence, value] of [`/ipfs/${cid}`, self].entries()) {
    const { note } = await overHttp.ipns.import('www', Uint8Array.from(secret), { sequence, value })
    assert.match(note, /not published/)
    await assert.rejects(owner.names.resolve(name), { code: 'IPNS_NOT_FOUND' })
  }
})

test('a refusal shows how to spell each meaning, and equal content is not refused', async () => {
  const { code, stderr } = await runToEnd('link', 'photos/')
  assert.equal(code, 2)
  assert.match(stderr, /with \.\/photos\/ for the path, or with ref:photos\/ for the other/)
  assert.match((await runToEnd('link', 'ref:photos/')).stderr, /shows 'photos\/' as it is at any time/)
  assert.equal((await owner.links.remove('ref:photos/')).urls.length, 1)

  write({ 'work/notes/a.txt': 'one', 'work/notes/.hidden': 'not added' })
  execFileSync('mkfifo', [at('work/notes/pipe')])
  const { cid } = await owner.add(at('work/notes'), { profile: 'unixfs-v0-2015' })
  const cwd = process.cwd()
  assert.equal((await owner.publish('notes', { cwd })).cid, cid)

  write({ 'work/notes/a.txt': 'two' })
  await assert.rejects(owner.publish('notes', { cwd }), /with other content/)
})

test('an unreadable file in a namesake is named', { skip: process.getuid?.() === 0 }, async () => {
  write({ 'work/drafts/a.txt': 'one' })
  await owner.add(at('work/drafts'))
  chmodSync(at('work/drafts/a.txt'), 0)

  await assert.rejects(owner.links.create('drafts', { cwd: process.cwd() }), { code: 'PERMISSION', message: /a\.txt/ })
})

test('an empty path is refused in plain words', async () => {
  const { code, stderr } = await runToEnd('send', '')
  assert.equal(code, 2)
  assert.match(stderr, /the path to send is empty/)
})

test('a missing path is called that, with the code that it has as a REF', async () => {
  const codes = { './club': 'REF_NOT_FOUND', '../club': 'REF_INVALID', [at('club')]: 'REF_INVALID' }
  for (const [path, code] of Object.entries(codes))
    await assert.rejects(owner.publish(path, { cwd: process.cwd() }), { code, message: /no file or directory/ })

  await assert.rejects(overHttp.publish(at('a\0b')), { code: 'REF_INVALID' })
})

test('a visitor is not told to retry a symbolic link, or a path below a file', async () => {
  const { url } = await owner.links.create(at('pointing'))

  for (const path of ['key', 'key/below', 'open.txt/below'])
    assert.equal((await fetch(`${url}/${path}`)).status, 404, path)
})

test('a path in a folder is not taken for a longer name', async () => {
  // As 0.8.0 allowed it.
  const { names } = partsOf(owner).local.rpc.deps.needOnline().components
  await names.set('club/docs', (await owner.add(at('elsewhere/photos'))).cid)
  const { url } = await owner.links.create(at('top/club/docs'))
  await owner.names.remove('club/docs')

  assert.equal(await (await fetch(`${url}/open.txt`)).text(), 'open')
})

test('each way says what it includes and what it leaves out', async () => {
  write({ 'project/main.c': 'main', 'project/.config/build': 'b', 'project/src/.env': 'e' })
  symlinkSync('main.c', at('project/current'))
  execFileSync('mkfifo', [at('project/pipe')])

  const { stderr } = await runToEnd('link', at('project'))
  assert.match(
    stderr,
    /1 file, 4 B\n.*2 hidden names: \.config, src\/\.env\n.*special.*: pipe\n.*symbolic link: current/,
  )

  const ticket = await owner.links.create(at('project'), { ticket: true })
  assert.deepEqual([ticket.contents.files, ticket.contents.hidden.paths], [3, ['.config', 'src/.env']])

  const { contents } = await owner.links.create('club/docs')
  assert.deepEqual(contents.leftOut.ignored.paths, ['deep/secret.late', 'secret.key', 'secret.local'])
})

test('publish --hidden names hidden files, and publishes only what a terminal has confirmed', async () => {
  write({ 'top/club/site/index.html': 'page', 'top/club/site/.env': 'TOKEN=1' })
  await owner.folders.scan('club')
  const { cid } = await owner.publish('club/site', { hidden: true, dryRun: true })
  const isPublished = async () => (await Array.fromAsync(owner.publishList())).some((each) => each.cid === cid)

  const declined = await inTerminal('n', 'publish', 'club/site', '--hidden')
  assert.match(declined, /1 hidden name: \.env.*Publish it\? \[y\/N\].*nothing was published/s)
  await assert.rejects(owner.publish('club', { ifCid: cid }), /has changed/)
  assert.equal(await isPublished(), false)

  await inTerminal('y', 'publish', 'club/site', '--hidden')
  assert.equal(await isPublished(), true)

  assert.match(await inTerminal('n', 'publish', './photos'), /'\.\/photos' would be served/)
  assert.doesNotMatch(await inTerminal('n', 'publish', 'club/site', '--yes'), /Publish it\?/)
  assert.match((await runToEnd('--quiet', 'publish', 'club/site', '--hidden')).stderr, /1 hidden name: \.env/)
})

test('add asks in a terminal before it takes a path in a private folder', async () => {
  const path = at('with-private/diary/open.txt')
  assert.match(await inTerminal('n', 'add', path), /unencrypted.*\[y\/N\].*was not added/s)
  assert.match(await inTerminal('y', 'add', path), /bafk/)

  assert.match((await runToEnd('add', path)).stderr, /private folder 'diary'.*--yes/)
  assert.equal((await runToEnd('add', path, '--yes')).code, 0)
  assert.match((await runToEnd('add', at('with-private'))).stderr, /left out: 1 private folder: diary/)
  assert.match((await runToEnd('add', at('unshared/site'))).stderr, /ignored .*: deep\/secret\.key, /)
})

test('the list has a running send, which its path ends', async () => {
  const { result, end } = await callMethod(owner, { route: 'send' }, at('project'))
  const listed = async () => (await Array.fromAsync(owner.links.list())).filter(({ ref }) => ref === at('project'))
  assert.partialDeepStrictEqual(await listed(), [{ sending: true, url: result.ticket, opens: result.opens }])

  assert.deepEqual(await owner.links.remove(at('project')), { urls: [result.ticket] })
  assert.deepEqual(await listed(), [])
  await end()
})

test('name publish says that only the cluster can resolve the name', async () => {
  const { cid } = await owner.add(at('work/photos'))
  assert.match((await runToEnd('name', 'publish', cid)).stderr, /only the machines of this private cluster/)
})

async function runToEnd(...args) {
  const child = program.spawn(['--home', home, ...args])
  const [stderr, [code]] = await Promise.all([
    Array.fromAsync(child.stderr),
    once(child, 'close'),
    child.stdout.resume(),
  ])
  return { code, stderr: String(Buffer.concat(stderr)) }
}

/** Runs a command in a pseudo-terminal, with one typed line. */
async function inTerminal(answer, ...args) {
  const launch = join(import.meta.dirname, '../../../../src/cli/launch.js')
  const script = 'import pty, sys; pty.spawn(sys.argv[1:])'
  const running = run('python3', ['-c', script, process.execPath, launch, '--home', home, ...args])
  running.child.stdin.write(`${answer}\n`)
  return (await running).stdout
}

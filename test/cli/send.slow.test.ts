// `send` and `get TICKET` as processes, with and without a home directory or a running peer.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { isRendezvous } from '../../src/core/rendezvous.ts'
import { decodeGuestTicket } from '../../src/network/p2p/door/ticket.ts'
import { ok } from '../compat/peers.ts'
import { altered, throughHub } from '../peer/sharing/tickets/guest.ts'
import { Program } from '../twins/program.ts'
import { startNodes } from '../twins/rendezvous-nodes.ts'
import { until } from '../twins/until.ts'

const program = await Program.open()
after(() => program[Symbol.asyncDispose]())
const noHome = program.path('no-home')
const loopback = ['--listen', '/ip4/127.0.0.1/tcp/0']
const source = program.path('source')
mkdirSync(source)
writeFileSync(`${source}/.note`, 'hello')

/** Runs a command until its first result, and interrupts it when that is disposed of. */
async function begin(home, ...args) {
  const child = program.spawn(['--home', home, '--json', ...args])
  const exit = once(child, 'exit')
  const [line] = await once(createInterface({ input: child.stdout }), 'line')
  return { ...JSON.parse(line), exit, [Symbol.asyncDispose]: () => child.kill('SIGINT') && exit }
}

async function assertFetched(name, ...words) {
  const { code, stderr } = await program.run(noHome, ['get', ...words, '-o', program.path(name)])
  assert.equal(code, 0, stderr)
  assert.equal(readFileSync(program.path(`${name}/.note`), 'utf8'), 'hello')
}

test('neither side needs a home directory, and the rendezvous stays off', async () => {
  await using sent = await begin(noHome, 'send', source, ...loopback)
  await assertFetched('direct', `Here it is: ${sent.ticket}. Bye`)
  await assertFetched('unquoted', 'Here:', sent.ticket.slice(0, 60), sent.ticket.slice(60), 'Bye')
  for (const first of ['one', sent.ticket]) assert.equal((await program.run(noHome, ['get', first, 'two'])).code, 2)

  assert.equal(existsSync(noHome), false)
  assert.deepEqual([sent.opens, decodeGuestTicket(sent.ticket).addresses.some(isRendezvous)], ['machine', false])
})

test('a ticket works through the rendezvous when that is asked for', async () => {
  await using nodes = await startNodes()
  await using sent = await begin(noHome, 'send', source, ...loopback, '--rendezvous', nodes.setting)

  const addresses = decodeGuestTicket(sent.ticket).addresses.filter(isRendezvous)
  await assertFetched('punched', altered(sent.ticket, { addresses }))
})

test('a peer sends through its hub until the command ends, and also while it is stopped', async () => {
  const owner = await program.start('owner')
  await program.run(program.path('hub'), ['join', (await ok(owner, 'invite', '--hub')).line])
  const hub = await program.start('hub', '--hub', '--routing', '127.0.0.1:0')
  await ok(owner, 'connect', hub.addresses[0])

  const first = await begin(owner.home, 'send', source)
  await assertFetched('running', throughHub(first.ticket))
  await first[Symbol.asyncDispose]()
  assert.equal((await program.run(noHome, ['get', first.ticket, '-o', program.path('late')])).code, 3)

  await owner.end('SIGTERM')
  await using second = await begin(owner.home, 'send', source)
  await assertFetched('stopped', throughHub(second.ticket))
})

test('a command follows without a peer, until `follow rm`', async () => {
  const owner = await program.start('sharer')
  await ok(owner, 'folder', 'share', source)
  await ok(owner, 'wait')
  const { ticket } = await ok(owner, 'link', 'source', '--ticket')

  const [home, path] = [program.path('relative'), program.path('followed')]
  await using following = await begin(home, 'get', ticket, '--follow', '-o', path)
  writeFileSync(`${source}/new`, 'new')
  await until('the change arrives', () => existsSync(`${path}/new`))

  assert.deepEqual(
    (await program.run(home, ['follow', 'ls'])).lines.map((one) => one.path),
    [path],
  )
  await program.run(home, ['follow', 'rm', path])
  assert.deepEqual(await following.exit, [0, null])
})

test('a guest hears that the only file has changed, although the sender then exits', async () => {
  const path = program.path('draft')
  writeFileSync(path, Buffer.alloc(3 << 20, 1))
  await using sent = await begin(noHome, 'send', path, ...loopback)
  writeFileSync(path, Buffer.alloc(3 << 20, 2))

  const { code, stderr } = await program.run(noHome, ['get', sent.ticket, '-o', program.path('draft-copy')])
  assert.match(stderr, /the file has changed at the sender/)
  assert.deepEqual([code, await sent.exit], [3, [3, null]])
})

test('a full stdout is reported in a sentence', { skip: !existsSync('/dev/full') && 'needs /dev/full' }, async () => {
  await using sent = await begin(noHome, 'send', `${source}/.note`, ...loopback)
  await using full = await open('/dev/full', 'w')
  const child = program.spawn(['--home', noHome, 'get', sent.ticket, '-o', '-'], { stdout: full.fd })

  const [said, [code]] = await Promise.all([text(child.stderr), once(child, 'exit')])
  assert.match(said, /^[^\n]*cannot write 'stdout': the disk is full\n$/)
  assert.notEqual(code, 0)
})

test('a pipe goes through `send --once` and `receive`, whose ticket comes from stdin', async () => {
  const sender = program.spawn(['--home', noHome, 'send', '-', '--once', ...loopback])
  const receiver = program.spawn(['--home', noHome, 'receive', '-', '-o', '-'])
  const ends = [sender, receiver].map((child) => once(child, 'exit'))
  sender.stdout.pipe(receiver.stdin)
  sender.stdin.end('through the pipe')

  const [received, said] = await Promise.all([text(receiver.stdout), text(sender.stderr)])
  assert.equal(received, 'through the pipe')
  assert.match(said, /guest 1 has connected\n.*guest 1 has received everything\n/s)
  assert.deepEqual(
    (await Promise.all(ends)).map(([code]) => code),
    [0, 0],
  )
})

test('`<(command)` is read by the command, and not by the running peer', {
  skip: !existsSync('/dev/fd') && 'needs /dev/fd',
}, async () => {
  const peer = await program.start('pipes')
  const launch = fileURLToPath(new URL('../../src/cli/launch.js', import.meta.url))
  const inBash = (words) =>
    spawn('bash', ['-c', `exec "$@" ${words}`, 'bash', process.execPath, launch, '--home', peer.home])
  const outputOf = async (words) => (await text(inBash(words).stdout)).trim()

  const file = await outputOf('add <(printf piped)')
  assert.equal(await outputOf(`cat ${file}`), 'piped')

  const site = await outputOf(`add ${source}`)
  const edited = await outputOf(`dir put ${site} <(printf put) new.txt`)
  assert.equal(await outputOf(`cat ${edited}/new.txt`), 'put')

  const sender = inBash('send --once <(printf sent)')
  const exit = once(sender, 'exit')
  const [ticket] = await once(createInterface({ input: sender.stdout }), 'line')
  assert.equal((await program.run(noHome, ['get', ticket, '-o', '-'])).stdout, 'sent')
  assert.deepEqual(await exit, [0, null])
  await peer.end('SIGTERM')
})

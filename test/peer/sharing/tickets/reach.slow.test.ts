// Tickets outlive their owner's address, and `send` uses the rendezvous only with consent.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { after, test } from 'node:test'
import { chooseRendezvous } from '../../../../src/cli/commands/send-rendezvous.ts'
import { isRendezvous } from '../../../../src/core/rendezvous.ts'
import { decodeGuestTicket } from '../../../../src/network/p2p/door/ticket.ts'
import { writeSettings } from '../../../../src/peer/home/config.ts'
import { Home } from '../../../../src/peer/home/home.ts'
import { Follows } from '../../../../src/peer/sharing/tickets/follow/follows.ts'
import { guestDepsOf } from '../../../../src/peer/sharing/tickets/guest/visit.ts'
import { sendAlone } from '../../../../src/peer/sharing/tickets/standalone.ts'
import { clusterOf, eventually } from '../../../twins/cluster.ts'
import { startNodes } from '../../../twins/rendezvous-nodes.ts'
import { altered, fetchTo, sending } from './guest.ts'

const machines = await clusterOf([{}])
const dht = await startNodes()
after(() => Promise.all([machines[Symbol.asyncDispose](), dht[Symbol.asyncDispose]()]))
const [owner] = machines
const { signal } = new AbortController()

const isLinux = process.platform === 'linux'
const rendezvousIn = (ticket: string) => decodeGuestTicket(ticket).addresses.filter(isRendezvous)

async function assertWorksThroughRendezvous({ ticket, opens }, output: string): Promise<void> {
  assert.equal(opens, 'everybody')
  await fetchTo(owner.at(output), altered(ticket, { addresses: rendezvousIn(ticket) }))
  assert.deepEqual(owner.readAll(output), { note: 'hello' })
}

test('a running peer uses the rendezvous for one send, and stays out of it', async () => {
  owner.writeAll('letter', { note: 'hello' })
  await using sent = await sending(owner.peer, owner.at('letter'), { rendezvous: dht.setting })

  await assertWorksThroughRendezvous(sent, 'from-peer')
  assert.deepEqual((await owner.peer.status()).addresses.filter(isRendezvous), [])
})

test('a send without a peer uses the rendezvous that is chosen when it proves unreachable', async () => {
  const flags = { listen: ['/ip4/127.0.0.1/tcp/0'] }
  const options = { chooseRendezvous: async () => dht.setting }
  await using results = sendAlone(new Home(owner.at('no-home')), owner.at('letter'), flags, options)

  await assertWorksThroughRendezvous((await results.next()).value, 'from-command')
})

test('without a terminal, only a remembered answer turns the rendezvous on, and the setting overrides it', async () => {
  process.env.XDG_CONFIG_HOME = owner.at('config')
  const home = new Home(owner.at('later-home'))
  const choose = () => chooseRendezvous({ home, signal })
  assert.equal(await choose(), 'off')

  mkdirSync(owner.at('config/potluck'), { recursive: true })
  writeFileSync(owner.at('config/potluck/send-rendezvous'), `${dht.setting}\r\n`)
  assert.equal(await choose(), dht.setting)
  assert.ok(await home.isMissing())

  await writeSettings(home, { rendezvous: 'off' })
  assert.equal(await choose(), 'off')
})

test('on a terminal, a send that reads a pipe asks, and keeps the answer', { skip: !isLinux }, async (t) => {
  const env = { ...process.env, XDG_CONFIG_HOME: owner.at('asked'), POTLUCK_HOME: owner.at('unmade') }
  const command = `echo data | '${process.execPath}' src/cli/launch.js send - --listen /ip4/127.0.0.1/tcp/0`
  const terminal = spawn('script', ['-qec', command, '/dev/null'], { env })
  t.after(() => terminal.stdin.end('\x03'))
  let screen = ''
  terminal.stdout.on('data', (text) => {
    screen += text
  })

  await eventually('it asks', () => /strangers.*\[y\/N\]/s.test(screen))
  terminal.stdin.write('n\n')
  await eventually('it sends', () => screen.includes('the ticket works only on this machine'))
  assert.equal(readFileSync(owner.at('asked/potluck/send-rendezvous'), 'utf8'), 'off\n')
})

test('a follower learns new ways to its owner, and the list has a ticket that works now', async () => {
  owner.writeAll('album/trip', { one: '1' })
  await owner.peer.folders.share(owner.at('album'))
  await owner.peer.wait({ folder: 'album' })
  const { ticket, opens } = await owner.peer.links.create('album/trip', { ticket: true })
  assert.equal(opens, 'machine')

  const follows = new Follows(await guestDepsOf(new Home(owner.at('follower-home'))))
  const { path } = await follows.add(ticket, { output: owner.at('followed') })
  const check = async () => {
    const follower = follows.followerOf(path)
    await follower.step(signal)
    return follower.standing.state === 'current'
  }

  await owner.peer.config('rendezvous', dht.setting)
  assert.ok(await check())

  await owner.stop()
  owner.writeAll('album/trip', { two: '2' })
  owner.settings = { listen: ['/ip4/127.0.0.2/tcp/0'], rendezvous: dht.setting }
  await owner.start()
  await owner.peer.wait({ folder: 'album' })
  await assert.rejects(fetchTo(owner.at('dead'), ticket), { code: 'LINK_UNAVAILABLE' })
  await eventually('the follower finds the owner', check)
  assert.equal(String(owner.read('followed/two')), '2')

  renameSync(owner.at('album/trip'), owner.at('album/italy'))
  await owner.peer.wait({ folder: 'album' })
  const [listed] = await Array.fromAsync(owner.peer.links.list())
  assert.equal(listed.opens, 'everybody')
  const direct = decodeGuestTicket(listed.ticket).addresses.filter((address) => !isRendezvous(address))
  const continued = await follows.add(altered(listed.ticket, { addresses: direct }), { output: path })
  assert.equal(continued.size, 0)

  await owner.peer.links.remove(listed.ticket)
  assert.deepEqual(await Array.fromAsync(owner.peer.links.list()), [])
})

test('a follower reaches its moved owner through a member that joined after the ticket was made', async () => {
  const nas = await machines.start('nas')
  nas.writeAll('films', { one: '1' })
  await nas.peer.folders.share(nas.at('films'))
  await nas.peer.wait({ folder: 'films' })
  const { ticket } = await nas.peer.links.create('films', { ticket: true })
  await machines.invite(nas, 'desk')

  const follows = new Follows(await guestDepsOf(new Home(nas.at('follower-home'))))
  const { path } = await follows.add(ticket, { output: nas.at('followed') })
  await nas.stop()
  nas.writeAll('films', { two: '2' })
  nas.settings = { listen: ['/ip4/127.0.0.3/tcp/0'] }
  await nas.start()

  await eventually('the change arrives', async () => {
    await follows.followerOf(path).step(signal)
    return nas.readAll('followed').two === '2'
  })
})

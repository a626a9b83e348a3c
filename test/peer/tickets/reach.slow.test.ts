// Tickets outlive their owner's address, and `send` uses the rendezvous only with consent.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { after, test } from 'node:test'
import { chooseRendezvous } from '../../../src/cli/commands/send-rendezvous.ts'
import { isRendezvous } from '../../../src/core/rendezvous.ts'
import { decodeGuestTicket } from '../../../src/network/p2p/door/ticket.ts'
import { writeSettings } from '../../../src/peer/home/config.ts'
import { Home } from '../../../src/peer/home/home.ts'
import { sendAlone } from '../../../src/peer/tickets/standalone.ts'
import { clusterOf, eventually } from '../../twins/cluster.ts'
import { startNodes } from '../../twins/rendezvous-nodes.ts'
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

// When codes expire and the listener closes, in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { silentLog } from '../../../src/base/log.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { hostsFor, opensFor } from '../../../src/peer/devices/addresses.ts'
import { Devices } from '../../../src/peer/devices/devices.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { MemoryTable } from '../../twins/table.ts'

const minuteMs = 60_000

async function world() {
  const [clock, table] = [new VirtualClock(), new MemoryTable()]
  const state = { isOpen: false, isFull: false, address: '127.0.0.1:0', keys: new Map<string, unknown>() }
  const keys = {
    termsForDevice: async ({ name = 'phone' }) => ({ terms: { name, isReadOnly: false }, folderNames: null }),
    createForDevice: async ({ name }) => {
      if (state.isFull) throw new Error('the disk is full')
      state.keys.set(name, { id: name })
      return { id: name, name }
    },
    stateOfDevice: async (id: string) => {
      if (state.keys.get(id) instanceof Error) throw state.keys.get(id)
      return state.keys.get(id)
    },
  }
  const config = () => ({ devices: state.address })
  const devices = new Devices({
    keys,
    store: { table: () => table },
    config,
    clock,
    random: seededRandom(1),
    log: silentLog,
  })
  await devices.serveWith(async () => {
    state.isOpen = true
    const close = async () => void Object.assign(state, { isOpen: false })
    return { port: 1, refresh: async () => ({ origins: ['https://nas'] }), [Symbol.asyncDispose]: close }
  })
  const code = async (options = {}) => (await devices.pair(options)).url.split('#pair=')[1]!
  return { clock, state, devices, code }
}

test('an unused code expires, says so for a while, and leaves neither a key nor a listener', async () => {
  const { clock, state, devices, code } = await world()
  const [replaced, unused] = [await code(), await code()]
  await assert.rejects(devices.redeem(replaced), /replaced by a newer one/)
  await clock.advance(10 * minuteMs)
  await assert.rejects(devices.redeem(unused), /has expired/)
  assert.equal(state.isOpen, true)
  await clock.advance(11 * minuteMs)
  assert.deepEqual([state.isOpen, state.keys.size], [false, 0])
  for (const validMs of [0, Number.NaN, 2 * 86_400_000])
    await assert.rejects(code({ validMs }), { code: 'REQUEST_INVALID' })
})

test('a code stays valid if its key cannot be stored', async () => {
  const { state, devices, code } = await world()
  const first = await code()
  state.isFull = true
  await assert.rejects(devices.redeem(first), /full/)
  state.isFull = false
  assert.equal((await devices.redeem(first)).id, 'phone')
})

test('a removal ends requests even if its notification is lost, and the listener closes after the last device', async () => {
  const { clock, state, devices, code } = await world()
  for (const name of ['one', 'two']) await devices.redeem(await code({ name }))
  const request = new AbortController()
  await devices.admit('one', request)
  state.keys.set('one', 'removed')
  await clock.advance(6_000)
  assert.equal(request.signal.reason.code, 'TOKEN_INVALID')
  await clock.advance(5 * minuteMs)
  assert.equal(state.isOpen, true)
  state.keys.set('two', 'removed')
  await clock.advance(3 * minuteMs)
  assert.deepEqual([state.isOpen, devices.secretOf('two')], [false, undefined])
})

test('a device is not forgotten while its key is out of reach, or while pairing is off', async () => {
  const { clock, state, devices, code } = await world()
  await devices.redeem(await code())
  const steps = [
    [new Error('no quorum'), true],
    ['unknown', false],
    [{ id: 'phone' }, true],
  ]
  for (const [key, isOpen] of steps) {
    state.keys.set('phone', key)
    await clock.advance(3 * minuteMs)
    assert.equal(state.isOpen, isOpen)
  }
  state.address = ''
  await clock.advance(6_000)
  await assert.rejects(code(), { code: 'CONFIG_INVALID' })
  assert.equal(state.isOpen, false)
  assert.ok(devices.secretOf('phone'))
})

test('the address of the home network comes first, and loopback only if there is no other', () => {
  const at = (address: string, internal = false) => [{ address, family: 'IPv4', internal }]
  const lo = at('127.0.0.1', true)
  const all = {
    lo,
    usb0: at('169.254.1.1'),
    docker0: at('172.17.0.1'),
    eth0: at('8.8.4.4'),
    eth1: at('10.0.0.2'),
    wlan0: at('192.168.1.7'),
  }
  assert.deepEqual(hostsFor('0.0.0.0', all), ['192.168.1.7', '10.0.0.2', '8.8.4.4', '172.17.0.1', '169.254.1.1'])
  assert.deepEqual([hostsFor('0.0.0.0', { lo }), hostsFor('10.0.0.2', all)], [['127.0.0.1'], ['10.0.0.2']])
  assert.deepEqual([['127.0.0.1'], ['10.0.0.2'], ['10.0.0.2', '8.8.4.4']].map(opensFor), [
    'machine',
    'home',
    'everybody',
  ])
})

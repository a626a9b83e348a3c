// The text output for pins (one line, the detailed view and the preview), and the parsing of their flags.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { PinInfo } from '../../src/api/pins.ts'
import {
  keepOptions,
  pinLine,
  pinPage,
  pinValue,
  previewText,
  removedLine,
  verbosePinLine,
} from '../../src/cli/pin-text.ts'
import type { PeerId } from '../../src/core/peer.ts'

const [ben, cleo] = ['12D3ben', '12D3cleo'] as PeerId[] as [PeerId, PeerId]
const pin: PinInfo = {
  cid: 'bafy',
  copies: 3,
  held: 1,
  holders: [ben],
  state: 'waiting',
  why: 'waiting for a third member',
  size: 2_048,
  places: [
    { peerId: ben, zone: 'attic', state: 'held', bytes: 2_048 },
    { peerId: cleo, zone: 'cellar', state: 'fetching', bytes: 1_024, why: 'slow' },
  ],
  bytesToGo: 1_024,
  bytesPerSecond: 512,
  expires: '2030-01-01T00:00:00.000Z',
}

const nowMs = new Date(2026, 11, 24, 18).getTime()
const since = new Date(2026, 4, 3, 12).toISOString()

test('the line of a pin shows its label, date, creator and number of machines', () => {
  const photos: PinInfo = { ...pin, label: 'photos', by: ben, since, held: 3, state: 'held', why: undefined }
  const line = (more: Partial<PinInfo>) => pinLine({ ...photos, ...more }, nowMs)
  assert.equal(line({}), 'photos, 2.0 KiB, 3 May, from 12D3ben, expires 1 January 2030, on 3 machines')
  assert.match(line({ since: new Date(2025, 0, 31, 12).toISOString() }), /, 31 January 2025, /)
  assert.match(line({ since: new Date(nowMs - 1).toISOString() }), /, today, /)
  assert.match(line({ held: 1, state: 'copying' }), /, on 1 machine alone, being copied$/)
  assert.match(
    line({ held: 2, state: 'waiting', why: 'it is full', cause: 'room' }),
    /, on 2 of 3 machines: it is full$/,
  )
  const all = '3 copies are wanted, and 2 members can hold it; more copies are made when more machines join'
  assert.match(line({ held: 2, state: 'waiting', why: all, cause: 'members' }), /, on 2 machines$/)
  // Of a shared folder only those count as holders that do not have it open.
  assert.match(
    line({ held: 1, open: 1, state: 'waiting', why: all, cause: 'members' }),
    /, on 1 machine, besides the one where it is open$/,
  )
  assert.match(line({ held: 1, open: 2 }), /, on 1 machine, besides the 2 where it is open$/)
  assert.match(line({ held: 2, open: 1 }), /, on 2 machines, besides the one where it is open$/)
  // Of the release before, and what is kept without a cluster.
  assert.equal(
    pinLine({ ...pin, size: null, held: 1, state: 'held', why: undefined, expires: undefined }, nowMs),
    'bafy, on 1 machine alone',
  )
})

test('the line of an unfinished pin shows its progress, or why it was given up', () => {
  const unfinished: PinInfo = {
    ...pin,
    ref: 'bafy',
    state: 'fetching',
    fetched: 512,
    why: undefined,
    expires: undefined,
  }
  const line = (more: Partial<PinInfo>) => pinLine({ ...unfinished, ...more }, nowMs)

  assert.equal(line({}), 'bafy, 2.0 KiB, unfinished, 512 B fetched (25%)')
  assert.equal(line({ size: null, fetched: 0, why: 'no peer' }), 'bafy, unfinished, 0 B fetched: no peer')
  assert.equal(line({ state: 'failed', why: "no 'a\nb'" }), "bafy, 2.0 KiB, failed: no 'a\\u000ab'")
})

test('a pin is formatted for pipes and for --verbose', () => {
  assert.equal(
    verbosePinLine({ ...pin, label: 'a' }),
    'bafy  a  1 of 3 copies  2.0 KiB  waiting: waiting for a third member  until 2030-01-01T00:00:00.000Z',
  )
  assert.equal(pinValue({ ...pin, label: 'a\n\tb\u001b[31m' }), 'bafy\ta\\u000a b\\u001b[31m')
  assert.equal(pinValue(pin), 'bafy\t')
  assert.equal(removedLine({ ...pin, label: 'a' }, nowMs), 'a, 2.0 KiB, can be restored until 1 January 2030')
})

test('the detailed view of a pin shows every holder, the remaining bytes and the expiry', () => {
  assert.equal(
    pinPage(pin, nowMs),
    [
      'bafy',
      '  1 of 3 copies, 2.0 KiB, waiting',
      '  waiting for a third member',
      '  held      12D3ben  zone attic  2.0 KiB',
      '  fetching  12D3cleo  zone cellar  1.0 KiB of 2.0 KiB  slow',
      '  1.0 KiB to go, 512 B/s, 2.0 s left',
      '  until 2030-01-01T00:00:00.000Z',
    ].join('\n'),
  )
  assert.match(pinPage({ ...pin, bytesPerSecond: 0 }, nowMs), /1\.0 KiB to go, no transfer is running\n/)
  const alone: PinInfo = { ...pin, size: null, places: [], bytesToGo: 0, state: 'held' }
  assert.match(pinPage(alone, nowMs), /^bafy\n {2}1 of 3 copies, held\n.*\n {2}held by 12D3ben\n/)
})

test('a preview shows what would be copied where, and how many pins would lack copies', () => {
  const preview = { change: 'leave', peerId: ben, pins: 2, bytes: 3_072, short: 1 } as const
  assert.equal(
    previewText({ ...preview, byPeer: { [cleo]: 3_072 }, unreached: [ben] }),
    [
      'if this peer leaves: 2 pins with up to 3.0 KiB are copied',
      '  up to 3.0 KiB to 12D3cleo',
      '  1 pin will have fewer copies than wanted: too few machines would remain to store them',
      '  there may be more: 12D3ben did not answer',
    ].join('\n'),
  )
  const none = { ...preview, pins: 0, bytes: 0, short: 0, byPeer: {}, unreached: [] }
  assert.equal(
    previewText({ ...none, change: 'zone', zone: 'attic' }),
    "if this peer moves to zone 'attic': nothing is copied",
  )
})

test('flags are parsed as numbers and times, and an error names the invalid flag', () => {
  assert.deepEqual(keepOptions({ copies: '3', wait: '16' }), { copies: 3, wait: 16, expiresMs: undefined })
  for (const given of ['0', '17', '-1', '1.5', 'all', '', 'NaN'])
    assert.throws(() => keepOptions({ copies: given }), { code: 'REQUEST_INVALID', message: /--copies/ }, given)
  assert.throws(() => keepOptions({ expires: 'soon' }), { code: 'TIME_INVALID' })
  const { expiresMs = 0 } = keepOptions({ expires: '30d' })
  const early = keepOptions({ expires: '29d' }).expiresMs ?? 0
  assert.ok(expiresMs - early >= 86_300_000 && expiresMs - early <= 86_500_000)
})

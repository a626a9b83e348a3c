// Sizes, durations, dates, REFs and JSON as people type and paste them, with the warnings and the refusals.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { parseEditedJson } from '../../src/core/input/edited-json.ts'
import { parseMoment } from '../../src/core/input/moment.ts'
import { normalizeRef } from '../../src/core/input/pasted-ref.ts'
import { durationWarning, momentWarning, sizeWarning } from '../../src/core/input/warnings.ts'
import { lastName } from '../../src/core/ref.ts'
import { describeDuration, parseRate, parseSize, parseTime } from '../../src/core/units.ts'

process.env.TZ = 'Europe/Berlin'
const nowMs = Date.parse('2026-12-25T10:00')
const past = (text: string) => parseMoment(text, 'past', nowMs)
const future = (text: string) => parseMoment(text, 'future', nowMs)
const dayMs = 86_400_000

/** `texts` are separated by `|`. */
function reads<T>(parse: (text: string) => T, texts: string, expected: T) {
  for (const text of texts.split('|')) assert.equal(parse(text), expected, text)
}

test('sizes and rates', () => {
  reads(
    parseSize,
    "1,5TB|1.5 terabytes|1 500 GB|1\u202f500\u00a0Go|1,500,000MB|1.500.000 MB|1.500,0GB|1'500GB|１.５ＴＢ|1.500TB",
    1.5e12,
  )
  reads(parseSize, '.5GB|0,500GB|"500MB"', 5e8)
  reads(parseRate, '1MB/s|1 MB per second|8Mbps|8 Mbit/s|1MBps|1Mb/s', 1e6)
  for (const text of ['1,50,0GB', '1 5GB', '10³', '1constructor', '50%'])
    assert.throws(() => parseSize(text), /not a size/, text)
})

test('durations', async () => {
  reads(parseTime, '2 days|2Days|two days|48 hrs.|P2D|1d 24h|172800', 2 * dayMs)
  reads(parseTime, '90min|90M|1h30m|1,5h|1 hour and 30 minutes|PT1H30M', 5_400_000)
  reads(parseTime, '1w|a week', 7 * dayMs)
  reads(parseTime, '3mo|3 months|P3M', 90 * dayMs)
  await fc.assert(
    fc.property(
      fc.nat(),
      fc.constantFrom(1, 1e3, 3.6e6),
      (count, unit) => parseTime(describeDuration(count * unit)) === count * unit,
    ),
    { seed: 1 },
  )
})

test('dates and times', () => {
  reads(
    past,
    'yesterday|Thursday|last thu|24.12.2026|24.12.26|24. 12.|24/12/2026|12/24/2026|2026/12/24|2026-12-24|24 Dec 2026|December 24th, 2026|dec 24',
    Date.parse('2026-12-24T00:00'),
  )
  reads(
    past,
    '18:00|yesterday at 6pm|24.12.2026, 18:00|12/24/2026, 6:00:00\u202fPM|2026-12-24 18.00.00|2026-12-24T17:00:00.000Z|2026-12-24T12:00-05:00|2026-12-24 12:00 EST|Thu, 24 Dec 2026 17:00:00 GMT|2026:12:24 18:00:00|16h|16 hours ago|16.hours.ago|57600',
    Date.parse('2026-12-24T18:00'),
  )
  reads(past, '03.04.2026|2026-4-3|3 April 12am', Date.parse('2026-04-02T22:00Z'))
  reads(past, '04/04/2026', Date.parse('2026-04-04T00:00'))
  reads(past, 'last week|last 7 days', nowMs - 7 * dayMs)
  reads(future, '1.1.2027|jan 1|friday', Date.parse('2027-01-02T00:00') - 1)
  reads(future, '7d|in a week|next week', nowMs + 7 * dayMs)
  assert.throws(() => future('yesterday'), /in the past/)
  for (const text of ['', 'soon', '2026-02-30', '31.11.2026', '13/13/2026', '25:00', 'today 13pm'])
    assert.throws(() => past(text), /not a time/, text)
})

test('ambiguous input is refused with both readings', () => {
  assert.throws(() => past('03/04/2026 18:00'), /2026-04-03 \(3 April\) or 2026-03-04 \(4 March\)/)
  assert.throws(() => parseSize('1,500GB'), /1\.5GB or 1500GB/)
  assert.throws(() => future('1,500h'), /1\.5h or 1500h/)
  assert.throws(() => parseTime('1y6m'), /months or .* minutes/)
})

test('only implausible values get a warning', () => {
  assert.match(durationWarning('90')!, /90 seconds; for days write 90d/)
  assert.match(durationWarning('3M')!, /3 minutes; for months write 3mo/)
  assert.match(momentWarning('20261224')!, /2026-12-24/)
  assert.match(sizeWarning('500', 'GB')!, /500 bytes.*500GB/)
  assert.match(sizeWarning('1.500GB', 'GB')!, /1\.5GB.*1500GB/)
  reads(momentWarning, '0|90s|3m|86400|24.12.2026', undefined)
  reads((text) => sizeWarning(text, 'GB'), '0|500B|500M|1000000000', undefined)
})

test('gateway URLs and pasted CIDs', () => {
  const cid = 'bafkreifjjcie6lypi6ny7amxnfftagclbuxndqonfipmb64f2km2devei4'
  const urls =
    'https://gateway.ipfs.io/ipfs/CID/a%20%C3%A4?download=true#x|<http://CID.ipfs.localhost:8101/a ä>|ipfs.io/ipfs/CID/a ä|dweb:/ipfs/CID/a ä'
  reads(normalizeRef, urls.replaceAll('CID', cid), `/ipfs/${cid}/a ä`)
  reads(normalizeRef, ` ${cid}|${cid}\r\n|"${cid}"|${cid.toUpperCase()}`, cid)
  reads(normalizeRef, 'http://127.0.0.1:8101/name/photos/a', 'photos/a')
  reads(normalizeRef, 'https://my--site-org.ipns.dweb.link/a', '/ipns/my-site.org/a')
  for (const text of [`${cid}/a%20b? `, 'photos/ipfs/a ', '"notes"']) assert.equal(normalizeRef(text), text)
  assert.equal(lastName(`https://example.org/ipfs/${cid}/..%2Fa%20b?x=/y`), 'a b')
})

test('edited JSON is read, and valid JSON keeps its meaning', async () => {
  assert.deepEqual(parseEditedJson('// note\n{\u00a0“a”: [“http://b,]”, /* c */],\n}'), { a: ['http://b,]'] })
  await fc.assert(
    fc.property(fc.json(), (text) => assert.deepEqual(parseEditedJson(text), JSON.parse(text))),
    { seed: 1 },
  )
})

// Text output shows machine names instead of peer IDs.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { systemClock } from '../../src/base/clock.ts'
import { seededRandom } from '../../src/base/random.ts'
import { withNames } from '../../src/cli/machine-names.ts'
import { Output } from '../../src/cli/output.ts'
import { newPeerId } from '../twins/dht.ts'

const random = seededRandom(1)
const [laptop, attic, twin, stranger] = Array.from({ length: 4 }, () => newPeerId(random))
const names = new Map<string, string>([
  [laptop!, 'laptop'],
  [attic!, 'attic'],
  [twin!, 'attic'],
])

test('a peer ID is replaced by the machine name in any sentence', () => {
  assert.equal(withNames(`${laptop} does not answer; ask ${laptop}.`, names), 'laptop does not answer; ask laptop.')
})

test('machines with the same name can be told apart', () => {
  const shown = withNames(`${attic} and ${twin}`, names)
  assert.equal(shown, `attic (…${attic!.slice(-6)}) and attic (…${twin!.slice(-6)})`)
})

test('peer IDs stay in addresses, and for machines without a name', () => {
  for (const text of [`/ip4/10.0.0.1/tcp/4101/p2p/${laptop}`, `/p2p/${laptop}/p2p-circuit`, stranger!])
    assert.equal(withNames(text, names), text)
})

test('progress calls machines by name, and is kept for a timeout even if it is not shown', (t) => {
  const waiting = { phase: 'copying', done: 0, total: 2_048, unit: 'bytes', note: `(may wait for ${laptop})` }
  const written = t.mock.method(process.stderr, 'write', () => true)
  let nowMs = 0
  t.mock.method(systemClock, 'monotonicMs', () => (nowMs += 10_000))
  for (const json of [false, true]) {
    const output = new Output({ json, quiet: false, verbose: false })
    output.names = names
    assert.equal(output.lastProgress, undefined)
    output.progress(waiting)
    assert.equal(output.lastProgress, 'copying · 0 B of 2.0 KiB · (may wait for laptop)')
  }
  assert.deepEqual(
    written.mock.calls.map((call) => call.arguments[0]),
    ['copying · 0 B of 2.0 KiB · (may wait for laptop)\n'],
  )
})

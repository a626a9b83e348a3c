// The memory that the records component retains for past writes is bounded, however large the values are.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { silentLog } from '../../../src/base/log.ts'
import { signWrites } from '../../../src/content/records/encoding.ts'
import { Gossip } from '../../../src/content/records/gossip.ts'
import { recordLimits } from '../../../src/content/records/limits.ts'
import { realRules } from '../../../src/content/records/rules.ts'
import { Verifier } from '../../../src/content/records/verifier.ts'
import { emptySet, issue, type SiblingSet, versionOf } from '../../../src/content/records/version.ts'
import { Watchers } from '../../../src/content/records/watchers.ts'
import { limits } from '../../../src/core/limits.ts'
import type { PeerId } from '../../../src/core/peer.ts'
import { simulatedSigner } from '../../../src/lab/sim/proofs.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { keptBytes } from '../../twins/kept-bytes.ts'

const signer = simulatedSigner('author' as PeerId)

/** Gives some hundred large records to `take`, and says how much memory is in use for them afterwards. */
function keptAfter(take: (key: string, set: SiblingSet) => void): number {
  const before = keptBytes()
  for (let count = 0; count < 600; count++) {
    const key = `k${count}`
    const value = new Uint8Array(limits.recordValueBytesMax)
    const [write] = signWrites(signer, [{ key, value, id: key, context: versionOf(emptySet), atMs: 0 }])
    take(key, issue(emptySet, write!, { store: 's', count }))
  }
  return keptBytes() - before
}

test('the verifier does not retain the writes that it has checked', () => {
  const verifier = new Verifier(signer)
  const kept = keptAfter((_key, { siblings }) => {
    for (const { write } of siblings) verifier.check(write)
  })
  assert.ok(kept < 2 << 20, `${kept} bytes are kept`)
  assert.ok(verifier)
})

test('the cache of versions reported to watchers is bounded in bytes', () => {
  const watchers = new Watchers({ log: silentLog, rules: realRules })
  watchers.add('', () => {})
  const kept = keptAfter((key, set) => watchers.notify(key, set))
  assert.ok(kept < 1.2 * recordLimits.reportedCacheBytes, `${kept} bytes are kept`)
  assert.ok(watchers.wants(''))
})

test('the gossip queue retains only keys', () => {
  const broadcast = { subscribe: () => () => {}, publish: async () => 0 }
  const membership = { view: () => ({ members: [] }) }
  const replica = { read: () => undefined }
  using gossip = new Gossip({ replica, broadcast, membership, clock: new VirtualClock(), log: silentLog }, () => {})
  const kept = keptAfter((key) => gossip.announce(key, ['b']))
  assert.ok(kept < 1 << 20, `${kept} bytes are kept`)
})

// Which key encrypts new data when grants, revocations and the handing out of keys are concurrent.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { base58btc } from 'multiformats/bases/base58'
import { silentLog } from '../../../src/base/log.ts'
import { seededRandom } from '../../../src/base/random.ts'
import type { PeerId } from '../../../src/core/peer.ts'
import { PeerClock, SimulatedTime } from '../../../src/lab/sim/clock.ts'
import { simulatedEnvelopes, simulatedSigner } from '../../../src/lab/sim/proofs.ts'
import { FolderKeys } from '../../../src/network/rights/keys.ts'
import { Ledger } from '../../../src/network/rights/ledger.ts'
import { MemoryTable } from '../../twins/table.ts'

function machineOf(seed: number) {
  const [random, clock] = [seededRandom(seed), new PeerClock(new SimulatedTime())]
  const self = base58btc.baseEncode(Uint8Array.of(0x00, 0x24, 0x08, 0x01, 0x12, 0x20, ...random.bytes(32))) as PeerId
  const ledger = new Ledger({ table: new MemoryTable(), signer: simulatedSigner(self), clock, log: silentLog })
  const keys = new FolderKeys({ ledger, self, envelopes: simulatedEnvelopes(self), clock, random })
  const hear = (other: { ledger: Ledger; self: PeerId }) => ledger.learn(other.ledger.statements(), other.self)
  return { self, ledger, keys, hear }
}

test('a key that another reader may have handed to a revoked machine is not used', async () => {
  const [writer, reader, revoked] = [machineOf(1), machineOf(2), machineOf(3)]
  const folder = await writer.keys.create('photos')
  const setAccess = (peer: PeerId, level: 'read' | 'none') =>
    writer.ledger.record(() => ({ kind: 'access', folder, peer, level }))
  await setAccess(reader.self, 'read')
  await writer.keys.handOut(folder)
  // The writer crashes between the grant and the keys, and revokes it while it is cut off.
  await setAccess(revoked.self, 'read')
  await reader.hear(writer)
  await reader.keys.handOut(folder)
  await revoked.hear(reader)
  await setAccess(revoked.self, 'none')

  const key = await writer.keys.current(folder)
  await revoked.hear(writer)
  assert.equal(revoked.keys.nameOf(folder), 'photos')
  assert.equal(revoked.keys.byId(key.id), undefined)
  await writer.hear(reader)
  assert.equal(await writer.keys.current(folder), key)
})

test('a key that another reader may have handed to a revoked kit is not used', async () => {
  const [writer, reader, kit] = [machineOf(1), machineOf(2), machineOf(3)]
  const folder = await writer.keys.create('photos')
  await writer.ledger.record(() => ({ kind: 'access', folder, peer: reader.self, level: 'read' }))
  await writer.keys.handOut(folder)
  const { id } = await writer.ledger.record(() => ({ kind: 'kit', key: kit.self }))
  await reader.hear(writer)
  await reader.keys.handOut(folder)
  await writer.ledger.record(() => ({ kind: 'revoke', kit: id }))

  const key = await writer.keys.current(folder)
  for (const other of [reader, writer]) await kit.hear(other)
  assert.equal(kit.keys.nameOf(folder), 'photos')
  assert.equal(kit.keys.byId(key.id), undefined)
})

test('a kit has the current key exactly while it is not revoked and its maker or a confirmer reads', async () => {
  for (let seed = 0; seed < 25; seed++) {
    const random = seededRandom(seed)
    const [writer, maker, helper, kit] = [1, 2, 3, 4].map(machineOf)
    const folder = await writer.keys.create('photos')
    const { id } = await maker.ledger.record(() => ({ kind: 'kit', key: kit.self }))
    const [readers, sponsors] = [new Set(), new Set([maker])]
    let isRevoked = false
    for (let step = 0; step < 10; step++) {
      const [roll, one] = [random.unit(), random.unit() < 0.5 ? maker : helper]
      await writer.hear(maker)
      await one.hear(writer)
      if (roll < 0.8) {
        const level = readers.delete(one) ? 'none' : readers.add(one) && 'read'
        await writer.ledger.record(() => ({ kind: 'access', folder, peer: one.self, level }))
      } else await one.ledger.record(() => ({ kind: roll < 0.95 ? 'confirm' : 'revoke', kit: id }))
      if (roll >= 0.8 && roll < 0.95) sponsors.add(one)
      isRevoked ||= roll >= 0.95
      await writer.hear(one)
      await writer.keys.handOut(folder)
      const key = await writer.keys.current(folder)
      await kit.hear(writer)
      assert.equal(!!kit.keys.byId(key.id), !isRevoked && !sponsors.isDisjointFrom(readers), `seed ${seed}`)
    }
  }
})

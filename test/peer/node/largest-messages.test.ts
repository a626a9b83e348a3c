// The largest message that a peer can send must be accepted by its receiver. A receiver's limit that is too low would
// otherwise go unnoticed until a cluster grows large enough to reach it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decode } from '@ipld/dag-cbor'
import * as fc from 'fast-check'
import type { CID } from 'multiformats/cid'
import { seededRandom } from '../../../src/base/random.ts'
import { pinLimits } from '../../../src/content/pins/limits.ts'
import * as pinMessages from '../../../src/content/pins/messages.ts'
import { decodePin, encodePin } from '../../../src/content/pins/pin.ts'
import { decodeSet, decodeWrite, encodeSet, signWrites } from '../../../src/content/records/encoding.ts'
import { recordLimits } from '../../../src/content/records/limits.ts'
import * as records from '../../../src/content/records/messages.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { limits } from '../../../src/core/limits.ts'
import type { PeerId } from '../../../src/core/peer.ts'
import { simulatedSigner } from '../../../src/lab/sim/proofs.ts'
import { decodeEntry, type Entry, signClaim, signNotice } from '../../../src/network/members/claim.ts'
import { memberLimits } from '../../../src/network/members/limits.ts'
import * as members from '../../../src/network/members/messages.ts'
import { claimsToAttach, fitting } from '../../../src/network/members/reconciling.ts'
import { decodeInvite } from '../../../src/network/p2p/secrets/invite.ts'
import { decodeRotation, signRotation } from '../../../src/network/p2p/secrets/rotation-message.ts'
import {
  decodeSecrets,
  encodeSecrets,
  inviteLine,
  rotated,
  type Secrets,
  secretsOf,
} from '../../../src/network/p2p/secrets/secrets.ts'
import { ValidSecrets } from '../../../src/network/p2p/secrets/valid-secrets.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { newPeerId } from '../../twins/dht.ts'

const signer = simulatedSigner(newPeerId(seededRandom(1)))
const { self } = signer
const random = seededRandom(2)
const clock = new VirtualClock()
const peers = Array.from({ length: limits.membersMax + limits.forgottenMax }, () => newPeerId(random))
const most = (count: number) => fc.oneof({ weight: 3, arbitrary: fc.constant(count) }, fc.nat(count))
const holds = <T>(sizes: fc.Arbitrary<T>, check: (size: T) => void) =>
  fc.assert(fc.property(sizes, check), { numRuns: 10 })
const bytes = (length: number) => new Uint8Array(length).fill(200)

/** A list as full as it gets, of members with so many addresses of the longest kind. */
function map(claims: number, notices: number, addresses: number): Entry[] {
  const address = `/dns4/${'x'.repeat(limits.addressCharactersMax - 6)}`
  const claimed = { state: 'joined', zone: 'z'.repeat(limits.zoneBytesMax), capacity: 2 ** 50 } as const
  return peers
    .slice(0, claims + notices)
    .map((peer, index) =>
      index < claims
        ? signClaim(signer, { ...claimed, peer, incarnation: 2 ** 50, addresses: new Array(addresses).fill(address) })
        : signNotice(signer, peer),
    )
}

/** Secrets after so many rotations in a row. */
function afterRotations(count: number, members: PeerId[]): Secrets {
  let secrets = secretsOf({ kind: 'member', bytes: bytes(32) })
  const startedMs = clock.nowMs()
  for (let generation = 1; generation <= count; generation++) {
    const rotation = { by: self, generation, secret: random.bytes(32), members, excluded: [], startedMs }
    // An encoder may give a Buffer, and what is read is plain bytes.
    secrets = rotated(secrets, rotation, new Uint8Array(signRotation(signer, rotation)), startedMs)
  }
  return secrets
}

test('members accept proofs of membership after any number of rotations', async () => {
  await holds(most(limits.secretsKeptMax + 2), (rotations) => {
    const secrets = afterRotations(rotations, [self])
    const proof = new ValidSecrets(clock, { self, secrets, bootstrap: [] }).proof()!
    assert.equal(proof.byteLength, limits.proofBytes * (1 + Math.min(rotations, limits.secretsKeptMax)))
    const parts = members.splitProof(proof)
    const request = members.requests.encode({ kind: 'hello', ...parts })
    const hello = { ...parts, digest: bytes(32), notice: undefined }
    const heard = members.requests.decode(request)
    assert.ok(heard.kind === 'hello')
    const answer = members.answers.hello.encode(hello)
    for (const one of [heard, members.answers.hello.decode(answer)])
      assert.deepEqual(members.joinedProof(one), new Uint8Array(proof))
    // Peers of the release of December 2026 look at these alone, and refuse more.
    const [, theirs] = decode<Uint8Array[]>(request)
    const [answered] = decode<Uint8Array[]>(answer)
    for (const one of [theirs, answered]) assert.ok(one!.byteLength <= 64)
  })
})

test('the largest membership messages are accepted', async () => {
  const sizes = fc.tuple(most(limits.membersMax), most(limits.forgottenMax), most(memberLimits.claimAddressesMax))
  await holds(sizes, ([joined, notices, addresses]) => {
    const entries = map(joined, notices, addresses)
    for (const entry of entries.slice(0, 10)) assert.deepEqual(decodeEntry(entry.bytes), entry)
    const ids = entries.map(({ id }) => id)
    assert.deepEqual(members.answers.compare.decode(members.answers.compare.encode({ ids })), { ids })
    const exchange = { kind: 'exchange', entries: fitting(entries), wanted: ids } as const
    assert.deepEqual(members.requests.decode(members.requests.encode(exchange)), exchange)
    const claims = claimsToAttach(new Map(entries.map((entry) => [entry.peer, entry])))
    const asked = {
      epoch: 'e'.repeat(32),
      stamp: 's'.repeat(32),
      copies: 3,
      claims,
      request: { type: 'settled' },
    } as const
    assert.deepEqual(records.requests.decode(records.requests.encode(asked)), asked)
    assert.deepEqual(records.answers.decode(records.answers.encode({ type: 'epoch', claims })), {
      type: 'epoch',
      claims,
    })
    const bytesOfClaims = claims.reduce((sum, { byteLength }) => sum + byteLength, 0)
    assert.ok(bytesOfClaims + recordLimits.bytesPerMessage + recordLimits.siblingsBytesMax < limits.callBytesMax)
    const rumours = members.rumours.decode(members.rumours.encode(entries.map((entry) => entry.bytes)))
    assert.equal(rumours.length, Math.min(entries.length, memberLimits.rumoursMax))
  })
})

test('secrets, rotations and invites round-trip with the maximum number of members and addresses', async () => {
  await holds(fc.tuple(most(limits.secretsKeptMax), most(limits.membersMax)), ([rotations, count]) => {
    const secrets = afterRotations(rotations, peers.slice(0, count))
    assert.deepEqual(decodeSecrets(encodeSecrets(secrets)), secrets)
    const rotation = { by: self, generation: 1, secret: bytes(32), members: peers.slice(0, count), startedMs: 0 }
    const signed = signRotation(signer, { ...rotation, excluded: rotation.members })
    assert.deepEqual(decodeRotation(signed), { ...rotation, excluded: rotation.members })
    assert.ok(signed.byteLength < limits.callBytesMax)
    const address = `/dns4/${'x'.repeat(limits.addressCharactersMax - 6)}/p2p/${self}`
    const addresses = new Array<string>(limits.inviteAddressesMax).fill(address)
    assert.deepEqual(decodeInvite(inviteLine(secrets, { hub: false, addresses })).addresses, addresses)
  })
})

test('the largest record messages are accepted', async () => {
  const sizes = fc.tuple(most(recordLimits.storesMax), most(16), most(limits.recordValueBytesMax))
  await holds(sizes, ([stores, siblings, valueBytes]) => {
    const key = 'k'.repeat(limits.recordKeyBytesMax)
    const storeIds = Array.from({ length: stores }, () => Buffer.from(random.bytes(8)).toString('base64url'))
    const seen = new Map([...storeIds, 'own'].slice(-recordLimits.storesMax).map((id) => [id, 2 ** 40] as const))
    const ids = Array.from({ length: siblings }, () => Buffer.from(random.bytes(12)).toString('base64url')).sort()
    const parts = ids.map((id) => ({
      key,
      value: bytes(valueBytes),
      id,
      context: { seen, writes: ids },
      atMs: 2 ** 41,
    }))
    const writes = signWrites(signer, parts)
    const past = Array.from({ length: recordLimits.pastIdsMax }, () => ({ rank: 2 ** 50, id: 'p'.repeat(16) }))
    const dots = Array.from({ length: recordLimits.dotsMax }, (_, count) => ({ store: 'own', count }))
    const set = { seen, siblings: writes.map((write) => ({ dots, write })), past }
    assert.deepEqual(decodeSet(key, encodeSet(set)), set)
    for (const write of writes) {
      assert.deepEqual(decodeWrite(write.bytes), write)
      const issue = {
        type: 'issue',
        isQuiet: true,
        write: write.bytes,
        missing: peers.slice(0, limits.copiesMax),
      } as const
      const envelope = { epoch: 'e'.repeat(32), stamp: 's'.repeat(32), copies: 3, claims: [], request: issue }
      assert.deepEqual(records.requests.decode(records.requests.encode(envelope)), envelope)
    }
  })
})

test('the largest pin messages are accepted', async () => {
  const sizes = fc.tuple(most(pinLimits.requestsMax), most(pinLimits.endedRequestsMax), most(pinLimits.perMessage))
  const block = Block.of(codecs.raw, Uint8Array.of(1))
  await holds(sizes, ([pinRequests, ended, pins]) => {
    const cid = block.cid.toString()
    const id = (index: number) => `${index}`.padStart(16, '0')
    const pin = {
      cid,
      sizeBytes: 2 ** 50,
      pinRequests: Array.from({ length: pinRequests }, (_, at) => {
        return { id: id(at), by: self, copies: limits.copiesMax, expiresMs: 2 ** 41, offload: true }
      }),
      ended: Array.from({ length: ended }, (_, at) => ({ id: id(at), by: self, atMs: 2 ** 41 })),
      holders: peers.slice(0, 2 * limits.copiesMax).sort(),
      series: { name: 'n'.repeat(limits.folderWriterCharactersMax), others: peers.slice(0, 100) },
      label: { name: 'n'.repeat(limits.pinLabelCharactersMax), by: self, atMs: 2 ** 41 },
      proven: peers.slice(0, 2 * limits.copiesMax).sort(),
      group: undefined,
      isBalanced: true,
      set: { id: 'pin.0123456789abcdef', groups: 2 ** 20, stamp: 2 ** 50 },
    }
    assert.deepEqual(decodePin(encodePin(pin)), pin)
    const why = 'why '.repeat(1_000)
    const keys = Array.from({ length: pins }, (_, at) => `pin/${at}`.padEnd(100, 'x'))
    const progress = keys.map((key) => ({ key, state: 'failing' as const, doneBytes: 2 ** 50, why }))
    const report = pinMessages.requests.decode(pinMessages.requests.encode({ kind: 'report', progress }))
    assert.equal(report.kind === 'report' && report.progress.length, pins)
    const answer = {
      nowMs: 2 ** 41,
      usedBytes: 2 ** 50,
      kind: 'progress',
      progress,
    } as const
    assert.equal(pinMessages.answers.decode(pinMessages.answers.encode(answer)).kind, 'progress')
    const audit = {
      kind: 'audit',
      blocks: new Array<CID>(pinLimits.audited).fill(block.cid),
      nonce: bytes(32),
    } as const
    assert.deepEqual(pinMessages.requests.decode(pinMessages.requests.encode(audit)), audit)
  })
})

// Resolving REFs through cluster names and IPNS names, with scripted resolvers.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '../../../src/base/random.ts'
import { RecordsError } from '../../../src/content/records/errors.ts'
import { formatIpnsName } from '../../../src/core/ipns-name.ts'
import { limits } from '../../../src/core/limits.ts'
import { formatRef } from '../../../src/core/ref.ts'
import { resolversOf } from '../../../src/peer/ground/names/names.ts'
import { type NameResolvers, publishable, resolveRef } from '../../../src/peer/ground/reading/refs.ts'
import { newPeerId } from '../../twins/dht.ts'

const random = seededRandom(1)
const peers = Array.from({ length: limits.ipnsDepthMax + 2 }, () => newPeerId(random))
const [anna, ben, eve] = peers as [(typeof peers)[0], (typeof peers)[0], (typeof peers)[0]]
const cid = 'bafkreifjjcie6lypi6ny7amxnfftagclbuxndqonfipmb64f2km2devei4'
const names: Record<string, string> = { 'team/book': `/ipns/${anna}/intro`, secret: cid, broken: '/ipns/nobody' }
const published = new Map<string, string>([
  [anna, `/ipfs/${cid}/docs/`],
  [ben, `/ipns/${formatIpnsName(anna)}/more`],
  [eve, 'secret'],
  ...peers.slice(3).map((peer, index): [string, string] => [peer, `/ipns/${peers[index + 4] ?? peers[3]}`]),
])
const namers = {
  names: { get: async (name: string) => ({ value: names[name] ?? null }) },
  ipns: { resolve: async (peer: string) => ({ value: published.get(peer) }) },
} as unknown as NameResolvers
const resolved = async (text: string, known: NameResolvers | undefined = namers) =>
  formatRef(await resolveRef(text, known))

test('IPNS names resolve through other names, and keep the path that follows them', async () => {
  assert.equal(await resolved(`/ipns/${anna}`), `${cid}/docs`)
  assert.equal(await resolved(`ipns://${formatIpnsName(anna)}/a/b`), `${cid}/docs/a/b`)
  assert.equal(await resolved(`/ipns/${ben}/x`), `${cid}/docs/more/x`)
  assert.equal(await resolved('team/book/page'), `${cid}/docs/intro/page`)
  assert.equal(await resolved(`/ipfs/${cid}/y`), `${cid}/y`)
})

test('cycles fail, and the value of an IPNS record is never resolved as a cluster name', async () => {
  await assert.rejects(resolved(`/ipns/${peers[3]}`), { code: 'REF_NOT_FOUND', message: /perhaps in a loop/ })
  await assert.rejects(resolved(`/ipns/${eve}`), { code: 'REF_NOT_FOUND', message: /leads to 'secret'/ })
  await assert.rejects(resolved('broken'), { code: 'REF_NOT_FOUND', message: /holds text that is not a CID/ })
  await assert.rejects(resolveRef(`/ipns/${anna}`, undefined), { code: 'NO_PEER' })
  await assert.rejects(resolved('/ipns/example.org'), { code: 'REF_INVALID' })
})

test('a pin label resolves to its content, unless it is ambiguous', async () => {
  const pins = { 'my photos (2024)': [{ cid }], film: [{ cid, since: '2026-05-03T10:00:00Z' }, { cid: 'bafkqaaa' }] }
  const pinsLabeled = async (label: string) => pins[label as keyof typeof pins] ?? []
  const known = { ...namers, pinsLabeled }
  assert.equal(await resolved('my photos (2024)/beach.jpg', known), `${cid}/beach.jpg`)
  assert.equal(await resolved('secret', known), cid)
  await assert.rejects(resolved('film', known), {
    code: 'REQUEST_INVALID',
    message: /matches 2 pins; choose one by its CID:.*\(2026-05-03 10:00\)/,
  })
  await assert.rejects(resolved('no such thing', known), { code: 'REF_NOT_FOUND' })
})

test('an IPNS name is published unresolved, other names are resolved first, and no name may point at itself', async () => {
  assert.equal(await publishable(`ipns://${ben}/x`, namers, anna), `/ipns/${formatIpnsName(ben)}/x`)
  assert.equal(await publishable('secret/y', namers, anna), `/ipfs/${cid}/y`)
  assert.equal(await publishable(cid, namers, anna), `/ipfs/${cid}`)
  await assert.rejects(publishable(`/ipns/${anna}/x`, namers, anna), { code: 'REQUEST_INVALID' })
})

test('a machine that was forgotten while running reports that, instead of an unanswered folder lookup', async () => {
  const members = { standing: 'forgotten', status: () => 'this peer was forgotten' }
  const namers = resolversOf({ members } as never, { unixfsRoot: () => Promise.reject(new Error('nobody answers')) })
  await assert.rejects(resolveRef('team/handbook', namers), /was forgotten/)
})

test('a gateway URL is a REF, and a name may look like a URL or a CID', async () => {
  assert.equal(await resolved(`https://example.org/ipns/${anna}/a%20b`), `${cid}/docs/a b`)
  assert.equal(await resolved(`example.org/ipfs/${cid}`), cid)
  Object.assign(names, { 'example.org': cid, baffin: cid })
  assert.equal(await resolved(`example.org/ipfs/${cid}`), `${cid}/ipfs/${cid}`)
  assert.equal(await resolved('baffin/a'), `${cid}/a`)
  for (const url of ['https://example.org/link/abc', `https://example.org/ipfs/${cid}/%2e%2e`])
    await assert.rejects(resolved(url), { code: 'REF_INVALID' })
})

test('a minority under a strict policy resolves paths in folders, but no unconfirmed name', async () => {
  const code = 'QUORUM_UNAVAILABLE'
  const minority = {
    folder: async (name: string) => (name === 'team' ? cid : undefined),
    pinsLabeled: async () => [{ cid }],
    names: {
      async get(name: string, { r }: { r?: string }) {
        if (r !== 'one') throw new RecordsError(code, 'no majority')
        return { value: names[name] ?? null }
      },
    },
  } as unknown as NameResolvers
  assert.equal(await resolved('team/a/b', minority), `${cid}/a/b`)
  for (const text of ['team/book/page', 'secret', 'unknown']) await assert.rejects(resolved(text, minority), { code })
})

test('a path in the working directory is refused, whatever else has that name', async () => {
  for (const path of ['./secret', '.\\secret', `./${cid}`, './team/book/page', '.'])
    await assert.rejects(resolved(path), { code: 'REF_INVALID', message: /is a path on the disk/ })
})

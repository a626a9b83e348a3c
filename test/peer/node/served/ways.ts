// The ways to pin or store somebody else's directory, the kinds of withheld block, and the ways out.
import { writeFile } from 'node:fs/promises'
import { buffer } from 'node:stream/consumers'
import * as dagPb from '@ipld/dag-pb'
import { CID } from 'multiformats/cid'
import { carOf } from '../../../../src/content/files/read/car.ts'
import { Block, codecs } from '../../../../src/core/block.ts'
import { partsOf } from '../../../../src/interfaces/library/open.ts'
import { storeOf } from '../../../interfaces/library/peers.ts'
import { until } from '../../../twins/until.ts'
import { strangerAt } from '../../public/publishing/stranger.ts'

export const componentsOf = (peer) => partsOf(peer).local.rpc.deps.needOnline().components

/** A directory that links to a block. */
export function directoryWith({ cid, bytes }) {
  const links = [{ Name: 'file', Hash: cid, Tsize: bytes.byteLength }]
  return Block.of(codecs.dagPb, dagPb.encode({ Data: Uint8Array.of(8, 1), Links: links }))
}

const carWith = (root, blocks) => buffer(carOf([root], blocks))
const emptyDirectory = async (owner) => (await owner.addAll([])).cid

async function nameFor({ stranger, id }, value) {
  const { name } = await stranger.ipns.create(id)
  await stranger.names.publish(`${value}`, { key: id })
  return name
}

/**
 * Each way gets the `owner`, a `client` of its HTTP API, and a `bait` that the `stranger` serves and that links to
 * `secret`. `source` is the file that makes its pin. `isStored`: it makes no pin. `isLasting`: it goes on by itself.
 */
export const waysIn = {
  'pin add': {
    source: 'operations/pin-ref.ts',
    run: ({ owner, bait, signal }) => owner.pinAdd(`${bait.cid}`, { signal }),
  },
  'pin add of a path': { run: ({ owner, bait, signal }) => owner.pinAdd(`${bait.cid}/file`, { signal }) },
  'pin add of a name': {
    run: async (way) => await way.owner.pinAdd(await nameFor(way, way.secret.cid), { signal: way.signal }),
  },
  'pin add --background': {
    isLasting: true,
    run: ({ owner, bait }) => owner.pinAdd(`${bait.cid}`, { background: true }),
  },
  'pin add --follow': {
    source: 'public/follow/kept-versions.ts',
    run: async (way) => await way.owner.pinAdd(await nameFor(way, way.bait.cid), { follow: true, signal: way.signal }),
  },
  'get --pin': {
    source: 'operations/get-pinned.ts',
    run: ({ owner, bait, output, signal }) => owner.get(`${bait.cid}`, { pin: true, output, signal }),
  },
  'get --pin --reference': {
    run: ({ owner, bait, output, signal }) => owner.get(`${bait.cid}`, { pin: true, reference: true, output, signal }),
  },
  'name set --pin': {
    source: 'operations/set-pinned-name.ts',
    run: ({ owner, bait, id, signal }) => owner.names.set(id, `${bait.cid}`, { pin: true, signal }),
  },
  import: {
    source: 'operations/import-car.ts',
    run: async ({ owner, bait, signal }) => await owner.importCar(await carWith(bait.cid, [bait]), { signal }),
  },
  'import of a CAR that only names it': {
    run: async ({ owner, bait, secret, signal }) =>
      await owner.importCar(await carWith(secret.cid, [bait]), { signal }),
  },
  'dag put': {
    source: 'operations/dag.ts',
    run: ({ owner, bait, signal }) => owner.dag.put({ to: bait.cid }, { signal }),
  },
  'dir link': {
    source: 'operations/dir/dir.ts',
    run: async ({ owner, bait, signal }) =>
      await owner.dir.edit(await emptyDirectory(owner), [{ link: 'theirs', target: `${bait.cid}` }], { signal }),
  },
  'dir mkdir': {
    run: ({ owner, bait, signal }) => owner.dir.edit(`${bait.cid}`, [{ makeDirectory: 'new' }], { signal }),
  },
  "Kubo's pin/add": { source: 'kubo/writes.ts', run: ({ client, bait }) => client.rpc(`pin/add?arg=${bait.cid}`) },
  "Kubo's block/put": {
    run: ({ client, bait }) => client.rpc('block/put?pin=true&cid-codec=dag-pb', [['', bait.bytes]]),
  },
  "Kubo's dag/import": {
    run: async ({ client, bait }) => await client.rpc('dag/import', [['', await carWith(bait.cid, [bait])]]),
  },
  "Kubo's files/cp": {
    source: 'kubo/files/file-tree.ts',
    refusesLinks: true,
    run: ({ client, bait, id }) => client.rpc(`files/cp?arg=/ipfs/${bait.cid}&arg=/${id}`),
  },
  'the Pinning Service API': {
    source: 'kubo/request-pinning.ts',
    isLasting: true,
    run: ({ client, bait }) => client.pins('POST', '', { cid: `${bait.cid}` }),
  },
  'link, and then pin add': {
    async run({ owner, bait, signal }) {
      await owner.links.create(`${bait.cid}`, { signal })
      await owner.pinAdd(`${bait.cid}`, { signal })
    },
  },
  get: { isStored: true, run: ({ owner, bait, output }) => owner.get(`${bait.cid}`, { output }) },
  cat: { isStored: true, run: ({ owner, bait }) => buffer(owner.cat(`${bait.cid}/file`)) },
  'the blockstore': { isStored: true, run: ({ owner, bait }) => owner.blockstore.put(bait.cid, bait.bytes) },
  'import --no-pin': {
    isStored: true,
    run: async ({ owner, bait }) => await owner.importCar(await carWith(bait.cid, [bait]), { pin: false }),
  },
}

/** The other files that make pins, and why the table has no way for them. */
export const otherSources = {
  'ground/pins/local-pins.ts': 'a step of every way',
  'ground/pins/local-pinset.ts': 'a step of every way',
  'ground/pins/pins.ts': 'a step of every way',
  'ground/pins/replace/named-pins.ts': 'a step of the ways with names',
  'operations/adding.ts': 'it writes every block of its pin',
  'kubo/import/copy-pin.ts': 'Kubo sends every block of its pin',
  'kubo/deploy/deploys.ts': 'only in a cluster, after the rule for foreign blocks',
  'public/publishing/pinning.ts': 'only in a cluster, after the rule for unsent links',
  'public/publishing/publishing.ts': 'a step of the import from Kubo, and of deploys',
}

const entriesOf = (secrets) => secrets.map(({ bytes }, at) => ({ path: `inner/${at}`, content: bytes }))
const add = async (owner, secrets, options) => (await owner.addAll(entriesOf(secrets), options)).cid

async function linkTo({ owner, directory }, secrets, options) {
  for (const [at, { bytes }] of secrets.entries()) await writeFile(`${directory}/${at}`, bytes)
  return await owner.links.create(directory, options)
}

const commonKinds = {
  'a link': (place, secrets) => linkTo(place, secrets, { password: 'sesame-1234' }),
  'a link that has ended': async (place, secrets) => await place.owner.links.remove((await linkTo(place, secrets)).url),
  'a ticket': async ({ owner }, secrets) =>
    await owner.links.create(await add(owner, secrets, { pin: false }), { ticket: true }),
}

/** Each stores the blocks `secrets` on the `owner`, so that strangers must not get them. */
export const kindsOnOpenPeer = {
  ...commonKinds,
  'a removed pin': async ({ owner }, secrets) => await owner.pinRemove(await add(owner, secrets)),
  'an expired pin': async ({ owner }, secrets) => {
    const root = CID.parse(await add(owner, secrets))
    const { pins } = storeOf(owner)
    await pins.change({ edits: [{ name: root, root: undefined, isReplaced: true }], reason: { kind: 'withdrawn' } })
    await pins.change({ edits: [{ name: root, root, expiry: { atMs: 1 } }], reason: { kind: 'superseded' } })
    await until('the pin has expired', () => !pins.get(root))
  },
  'a removed name': async ({ owner }, secrets) => {
    const root = await add(owner, secrets)
    await owner.names.set('gone', root, { pin: true })
    await owner.pinRemove(root, { force: true })
    await owner.names.set('gone', root, { pin: true })
    await owner.names.remove('gone')
    await until('the name has released its pin', () => !storeOf(owner).pins.get(CID.parse(root)))
  },
  'a denied directory': async ({ owner }, secrets) => await owner.deny.add(await add(owner, secrets)),
}

export const kindsOnMember = {
  ...commonKinds,
  'a pin': ({ owner }, secrets) => add(owner, secrets),
  'an ended publication': async ({ owner }, secrets) =>
    await owner.unpublish((await owner.publish(await add(owner, secrets))).cid),
  'a denied directory': async ({ owner }, secrets) =>
    await owner.deny.add((await owner.publish(await add(owner, secrets))).cid),
}

async function overHttp(url, isGiven = (response) => response.ok) {
  const response = await fetch(url)
  const isOut = await isGiven(response)
  if (!response.bodyUsed) await response.body.cancel()
  return isOut
}

const listsProviders = async (response) => response.ok && (await response.json()).Providers.length > 0

/** Each says whether the block gets out. `sources` are the files that open the way. */
export const waysOut = {
  'Bitswap and the block protocol': {
    sources: ['peer/node/network-wiring.ts', 'peer/public/publishing/public-host.ts'],
    gives: async ({ asker }, cid) => (await asker.ask(cid)) > 0,
  },
  'the gateway': {
    sources: ['interfaces/servers/servers.ts', 'interfaces/gateway/server.ts'],
    isOnlyOpen: true,
    gives: ({ status }, cid) => overHttp(`${status.gateway}/ipfs/${cid}?format=raw`),
  },
  'the public gateway': {
    sources: ['interfaces/gateway/public-gateway.ts'],
    gives: ({ status }, cid) => overHttp(`${status.publicGateway}/ipfs/${cid}?format=raw`),
  },
  'its routing API': {
    gives: ({ status }, cid) => overHttp(`${status.publicGateway}/routing/v1/providers/${cid}`, listsProviders),
  },
  'a search for providers': {
    isOnlyOpen: true,
    async gives({ owner }, cid) {
      const stop = new AbortController()
      // A peer names itself before it asks others.
      const first = componentsOf(owner).findHere(cid, { signal: stop.signal }).next()
      stop.abort()
      return await first.then(
        ({ value }) => value?.via === 'own',
        () => false,
      )
    },
  },
  provide: {
    gives: ({ owner }, cid) =>
      owner.provide(`${cid}`).then(
        () => true,
        (error) => !['NOT_PROVIDED', 'NOT_PUBLISHED', 'CONTENT_DENIED'].includes(error.code),
      ),
  },
  "Kubo's routing/provide": {
    sources: ['peer/kubo/writes.ts'],
    isOnlyOpen: true,
    gives: async ({ client }, cid) => (await client.post(`routing/provide?arg=${cid}`)).ok,
  },
}

/** The other files that open such a way, and why no stranger gets a stored block through it. */
export const otherExits = {
  'peer/node/deny/takedowns.ts': "it filters the announcers' records",
  'peer/public/outside/outside.ts': 'it serves nothing',
  'peer/sharing/tickets/owner/reception.ts': "it serves a ticket's holder what is below its root",
}

/** For each CID, the names of the ways by which it gets out. */
export async function exitsOf({ owner, client, address, isOpen }, cids) {
  await using asker = await strangerAt(address)
  const place = { owner, client, asker, status: await owner.status() }
  const exits = []

  for (const cid of cids) {
    const names = []
    for (const [name, { isOnlyOpen, gives }] of Object.entries(waysOut))
      if ((isOpen || !isOnlyOpen) && (await gives(place, cid))) names.push(name)
    exits.push(names)
  }
  return exits
}

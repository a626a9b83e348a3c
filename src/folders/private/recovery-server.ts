// Sends a private folder's ciphertext to a visitor that has proven one of its recovery keys. It needs no key itself, so a storage
// machine can do it alone. Blocks that it lacks are fetched from other members, if any are left.
import { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { varintBytes } from '../../base/frames.ts'
import type { Random } from '../../base/random.ts'
import type { PeerId } from '../../core/peer.ts'
import type { BlockStore, Channel, Fetcher } from '../../core/ports.ts'
import { BlockIndex } from '../../pins/groups/block-index.ts'
import { chunksOf, readManifest } from '../../pins/groups/manifest.ts'
import { prefixOfSet } from '../../pins/groups/record.ts'
import type { NamedRoots } from '../../pins/ports.ts'
import type { Pins } from '../../pins/types.ts'
import type { Found, Records } from '../../records/types.ts'
import type { Ledger } from '../../rights/ledger.ts'
import { isAuthorIn } from '../../rights/state.ts'
import { folderIdOf } from '../../rights/statement.ts'
import { privateLimits } from './limits.ts'
import { type RecoveryFrame, recoveryFrames } from './recovery-stream.ts'

export interface RecoveryServerDeps {
  ledger: Ledger
  records: Records
  pins: Pins
  /** Those of the vault. */
  roots: NamedRoots
  readable: BlockStore
  fetcher: Fetcher
  random: Random
}

type Send = (frame: RecoveryFrame) => Promise<void>

/** `accept` is called once the visitor is known to be allowed. */
export async function serveRecovery(deps: RecoveryServerDeps, channel: Channel, accept: () => void): Promise<void> {
  const { ledger } = deps
  const options = { signal: channel.gone }
  const send: Send = (frame) => {
    const bytes = recoveryFrames.encode(frame)
    return channel.write([varintBytes(bytes.byteLength), bytes])
  }
  const [id, folder] = [...ledger.state.folders].find(([, { recovery }]) => recovery.has(channel.peer)) ?? []
  if (!id || !folder) return await send({ kind: 'refused', isRevoked: false })
  // The key of a lost machine stays valid: that is what it is for.
  const isRevoked = (): boolean =>
    ledger.state.folders.get(id)?.readers.get(folder.recovery.get(channel.peer)!)?.level === 'none'
  if (isRevoked()) return await send({ kind: 'refused', isRevoked: true })
  accept()
  for (const statement of ledger.all()) {
    const { content, bytes } = statement
    if (content.kind === 'share' && folderIdOf(statement) === id) await send({ kind: 'folder', statement: bytes })
    const own =
      content.kind === 'keys' && content.folder === id && content.envelopes.find(({ to }) => to === channel.peer)
    if (own) await send({ kind: 'envelope', sealed: own.sealed })
  }
  await sendRecords(deps, id, send, options)
  await send({ kind: 'end', absent: await sendBlocks(deps, id, send, options) })
}

async function sendRecords({ records, ledger }: RecoveryServerDeps, id: string, send: Send, options: Abortable) {
  const valuesOf = ({ siblings }: Found, author?: PeerId): Uint8Array[] =>
    siblings.flatMap((one) => (one.value && one.author === (author ?? one.author) ? [one.value] : []))
  const read = async (key: string): Promise<Uint8Array[]> => valuesOf(await records.get(key, options))
  await send({
    kind: 'records',
    definitions: await read(`folder/${id}`),
    retentions: await read(`folder-retention/${id}`),
  })
  for (const peer of ledger.state.folders.get(id)!.readers.keys()) {
    if (!isAuthorIn(ledger.state, id, peer)) continue
    for (const sealed of valuesOf(await records.get(`folder-head/${id}/${peer}`, options), peer))
      await send({ kind: 'head', head: { peer, sealed } })
  }
}

/** Returns the number of blocks that no member could give. */
async function sendBlocks(deps: RecoveryServerDeps, id: string, send: Send, options: Abortable): Promise<number> {
  const { pins, roots, readable, fetcher, random } = deps
  const { groups } = pins.pool
  // A record may name a newer manifest than any survivor has, so those that are held here count too.
  const recorded = Array.from((await groups.list(id, options)).values(), ({ cid }) => cid)
  const held = roots.names(prefixOfSet(id)).map((name) => String(roots.kept(name)))
  const sent = new BlockIndex(random)
  let absentCount = 0
  for (const root of Array.from(new Set([...recorded, ...held]), (text) => CID.parse(text))) {
    await using session = fetcher.session(root, undefined, { ...options, hints: groups.reachable(groups.here()) })
    // Reading comes first, because it reveals a corrupt block. The session would wait for one that no member has.
    const get = (cid: CID) =>
      readable.get(cid).catch(async (error: unknown) => {
        if ((await groups.probe([cid], options)).absent.length > 0) throw error
        return await session.get(cid, options)
      })
    const contents = await readManifest({ get }, root, options).catch(() => void options.signal?.throwIfAborted())
    const last = contents?.live.at(-1)?.cid
    const all = [...(contents?.live ?? []), ...(contents?.retired ?? [])].map(({ cid }) => cid)
    const blocks = all.filter((cid) => !sent.has(cid) || cid === last)
    const absent = new Set((await groups.probe(blocks, options)).absent)
    for (const some of chunksOf(
      blocks.filter((cid) => !absent.has(cid)),
      privateLimits.blocksAtOnce,
    )) {
      const fetched = await Promise.all(some.map((cid) => get(cid).catch(() => void absent.add(cid))))
      options.signal?.throwIfAborted()
      for (const [at, block] of fetched.entries()) {
        if (!block) continue
        sent.set(block.cid)
        await send({ kind: 'block', sealed: block.bytes, isLast: some[at] === last })
      }
    }
    absentCount += absent.size
  }
  return absentCount
}

// Serves part of a DAG as a CAR, for clients that verify every block: the blocks that prove the path, then the
// requested part of its target. Format: https://specs.ipfs.tech/http-gateways/trustless-gateway/
import { createHash } from 'node:crypto'
import type { Abortable } from '../../base/abort.ts'
import { carOf } from '../../content/files/read/car.ts'
import { Seen, walkDag, walkDagWithRepeats } from '../../content/files/read/dag.ts'
import { shardsIn } from '../../content/files/read/list.ts'
import { fileBlocks } from '../../content/files/read/read.ts'
import type { Resolved } from '../../content/files/read/resolve.ts'
import type { Block } from '../../core/block.ts'
import type { BlockReader } from '../../core/ports.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { entityBytes } from '../http/ranges.ts'
import type { Representation } from './reply.ts'
import { type ContentRequest, mediaTypes } from './request.ts'

const scopes = ['all', 'entity', 'block'] as const

interface CarOptions {
  scope: (typeof scopes)[number]
  /** The requested byte range of a file (`entity-bytes`). */
  bytes: string | undefined
  /** Whether a block that occurs several times is sent each time (`dups=y`). */
  repeats: boolean
}

/** Throws REQUEST_INVALID. */
export function carOptionsOf({ query, parameters }: ContentRequest): CarOptions {
  const bytes = query.get('entity-bytes') ?? undefined
  const defaultScope = bytes === undefined ? 'all' : 'entity'
  const scope = oneOf('dag-scope', query.get('dag-scope') ?? defaultScope, scopes)

  // These can be given in the query, or as parameters of the media type.
  const option = (name: string): string | undefined => query.get(`car-${name}`) ?? parameters.get(name)
  // These two calls only validate.
  oneOf('car-version', option('version') ?? '1', ['1'])
  oneOf('car-order', option('order') ?? 'dfs', ['dfs', 'unk'])
  const repeats = oneOf('car-dups', option('dups') ?? 'n', ['y', 'n']) === 'y'

  return { scope, bytes, repeats }
}

function oneOf<T extends string>(what: string, given: string, allowed: readonly T[]): T {
  const found = allowed.find((value) => value === given)
  if (found !== undefined) return found
  throw new NodeError('REQUEST_INVALID', `${what} can be ${allowed.join(' or ')}, and not '${given.slice(0, 40)}'`)
}

export function carRepresentation(asked: ContentRequest, { cid }: Resolved, carOptions: CarOptions): Representation {
  const digest = createHash('sha256')
    .update(JSON.stringify([asked.path, carOptions]))
    .digest('hex')
  const dups = carOptions.repeats ? 'y' : 'n'

  return {
    etag: `W/"${cid}.car.${digest.slice(0, 16)}"`,
    type: `${mediaTypes.car}; version=1; order=dfs; dups=${dups}`,
    filename: asked.filename ?? `${cid}.car`,
    disposition: 'attachment',
  }
}

/** `pathBlocks` holds the blocks that were read to resolve the path, in order, ending with the target's block. */
export function carBody(
  reader: BlockReader,
  resolved: Resolved,
  pathBlocks: Block[],
  carOptions: CarOptions,
  options: Abortable,
): AsyncGenerator<Uint8Array> {
  return carOf([resolved.cid], blocksOf(reader, resolved, pathBlocks, carOptions, options))
}

async function* blocksOf(
  reader: BlockReader,
  resolved: Resolved,
  pathBlocks: Block[],
  { scope, bytes, repeats }: CarOptions,
  options: Abortable,
): AsyncGenerator<Block> {
  yield* pathBlocks.slice(0, -1)

  const { cid, block, type } = resolved
  if (scope === 'all') {
    yield* repeats ? walkDagWithRepeats(reader, cid, options) : walkDag(reader, [cid], options)
  } else if (scope === 'block' || type === 'node' || type === 'symlink') {
    yield block
  } else if (type === 'directory') {
    yield block
    yield* shardsIn(reader, block, options)
  } else {
    const range = bytes === undefined ? {} : entityBytes(bytes, resolved.sizeBytes!)
    const seen = new Seen()
    for await (const fileBlock of fileBlocks(reader, cid, { ...range, ...options })) {
      if (repeats || seen.add(fileBlock.cid)) yield fileBlock
    }
  }
}

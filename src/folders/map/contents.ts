// Lists the content that a folder's map refers to: current files and symbolic links, and all their versions. When two
// states are compared, only the nodes that differ are read.
//
// The map has one row for each name, with its current entries (`live`), its earlier versions (`past`) and the contents
// of a directory (`below`). A state has a second tree with the versions that S3 clients keep.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import type { Breaks } from '../../base/breaks.ts'
import { versionPeriodsOf } from '../bucket/past.ts'
import type { Nodes } from './nodes.ts'
import { rowsAt } from './paths.ts'
import { snapshotsOf } from './snapshots.ts'
import { noBytes, trees } from './trees.ts'
import type { Directory, Entry, Row, State } from './types.ts'

/** The content CIDs that `now` adds to `before`, possibly with duplicates. Throws if a node cannot be read. */
export async function* contentsSince(nodes: Nodes, before: State | undefined, now: State): AsyncGenerator<CID> {
  for (const tree of trees) yield* contentsBelow(nodes, before?.[tree], now[tree])
}

async function* contentsBelow(
  nodes: Nodes,
  before: Directory | undefined,
  now: Directory | undefined,
): AsyncGenerator<CID> {
  for await (const rows of nodes.differences(before?.names, now?.names)) {
    for (const [, oldRow, row] of rows) {
      if (!row) continue

      const knownCids = oldRow ? contentsOf(oldRow) : []
      for (const cid of contentsOf(row)) {
        if (!knownCids.some((other) => other.equals(cid))) yield cid
      }
      yield* contentsBelow(nodes, oldRow?.below, row.below)
    }
  }
}

function contentsOf({ live, past }: Row): CID[] {
  const cids: CID[] = []
  for (const { item } of [...live, ...past]) {
    if (item.type !== 'folder' && !item.cid.equals(noBytes)) cids.push(item.cid)
  }
  return cids
}

interface Content {
  cid: CID
  path: string
  sizeBytes: number
  atMs: number
  isCurrent: boolean
}

/**
 * Every file and version of a state, and then the content that only its S3 versions or its snapshots have. An
 * unreadable snapshot counts as one version. `breaks` lets the long loops yield to the event loop.
 */
export async function* keptIn(nodes: Nodes, state: State, breaks: Breaks, options: Abortable): AsyncGenerator<Content> {
  yield* versionsIn(nodes, state.top, breaks, options)

  // The S3 versions whose content the file's own row does not have.
  for await (const { path, entry } of versionPeriodsOf(nodes, state)) {
    await breaks.due(options)
    const { item, atMs } = entry
    const rowsByPath = await rowsAt(nodes, state.top, [path])
    if (item.type !== 'file') continue

    const row = rowsByPath.get(path)
    const isInRow = row !== undefined && contentsOf(row).some((cid) => cid.equals(item.cid))
    if (!isInRow) yield { cid: item.cid, path, sizeBytes: item.sizeBytes, atMs, isCurrent: false }
  }

  // The content that only snapshots have. Several snapshots may have the same file, which is listed once.
  const seen = new Set<string>()
  for (const { top, label, atMs } of snapshotsOf(state)) {
    try {
      for await (const content of onlyIn(nodes, top, state.top)) {
        await breaks.due(options)
        const key = `${content.cid} ${content.path}`
        if (seen.has(key)) continue
        seen.add(key)
        yield content
      }
    } catch {
      options.signal?.throwIfAborted()
      // The snapshot is unreadable, so it counts as a whole.
      yield { cid: top.names, path: label, sizeBytes: top.bytes, atMs, isCurrent: false }
    }
  }
}

/**
 * The files of a snapshot whose content is neither current nor a version at the same path in `now`. Each comes with its
 * `entry` in the snapshot, and with the row that its path has in `now` (`present`).
 */
export async function* onlyIn(
  nodes: Nodes,
  snapshot: Directory,
  now: Directory | undefined,
  pathPrefix = '',
): AsyncGenerator<Content & { entry: Entry; present: Row | undefined }> {
  if (snapshot.unixfsRoot.equals(now?.unixfsRoot)) return

  for await (const rows of nodes.differences(snapshot.names, now?.names)) {
    for (const [name, snapshotRow, presentRow] of rows) {
      const path = pathPrefix + name
      const presentCids = presentRow ? contentsOf(presentRow) : []

      for (const entry of snapshotRow?.live ?? []) {
        const { item, atMs } = entry
        if (item.type === 'folder' || presentCids.some((cid) => cid.equals(item.cid))) continue
        yield { cid: item.cid, path, sizeBytes: item.sizeBytes, atMs, isCurrent: false, entry, present: presentRow }
      }

      if (snapshotRow?.below) yield* onlyIn(nodes, snapshotRow.below, presentRow?.below, `${path}/`)
    }
  }
}

/** Every file and link below a directory, with its earlier versions. */
export async function* versionsIn(
  nodes: Nodes,
  directory: Directory | undefined,
  breaks: Breaks,
  options: Abortable,
  pathPrefix = '',
): AsyncGenerator<Content> {
  for await (const rows of nodes.groups(directory?.names)) {
    for (const [name, { live, past, below }] of rows) {
      await breaks.due(options)
      const path = pathPrefix + name

      for (const [index, { item, atMs }] of [...live, ...past].entries()) {
        if (item.type === 'folder') continue

        const isCurrent = index < live.length
        yield { cid: item.cid, path, sizeBytes: item.sizeBytes, atMs, isCurrent }
      }

      if (below) yield* versionsIn(nodes, below, breaks, options, `${path}/`)
    }
  }
}

// The operations on the history of a folder: listing and comparing versions, restoring them, and purging them.
// src/folders decides what they change, and who may run them.

import { join } from 'node:path'
import type { FolderChange } from '../../api/folders.ts'
import type { PeerFolders } from '../../api/operations.ts'
import type { Random } from '../../base/random.ts'
import { limits } from '../../core/limits.ts'
import { resolvePath } from '../../files/read/resolve.ts'
import { writeTo } from '../../files/write/write.ts'
import type { AllFolders } from '../../folders/all-folders.ts'
import type { ChangeOptions } from '../../folders/ignore/protection.ts'
import { attributesBelow } from '../../folders/map/attributes.ts'
import type { Change } from '../../folders/map/changes.ts'
import { changedSince, historyOf } from '../../folders/map/history.ts'
import type { RestoreOptions } from '../../folders/map/restore.ts'
import type { Directory } from '../../folders/map/types.ts'
import { requireTime } from './arguments.ts'
import { type FolderFilesDeps, writable } from './files.ts'

export function folderHistory({
  random,
  operations,
  needFolders,
}: Pick<FolderFilesDeps, 'operations' | 'needFolders'> & { random: Random }): Pick<
  PeerFolders,
  'versions' | 'diff' | 'restore' | 'purge'
> {
  return {
    versions: (name, file, { most = limits.folderVersionsShown, ...options } = {}) =>
      operations.stream(options, async function* (signal) {
        using handle = await needFolders().read(name, signal)
        const { nodes, state } = handle.folder.state
        const found = await historyOf(nodes, state.top, { most, names: namesOf(file) })
        yield* found.map(changeOf)
      }),
    diff: (name, sinceMs, options = {}) =>
      operations.stream(options, async function* (signal) {
        using handle = await needFolders().read(name, signal)
        const { nodes, state } = handle.folder.state
        requireTime('sinceMs', sinceMs)
        for await (const change of changedSince(nodes, state.top, sinceMs)) yield changeOf(change)
      }),
    restore: (name, atMs, { file, output, deletedOnly, ...options } = {}) =>
      operations.run(options, async (signal) => {
        requireTime('atMs', atMs)
        const names = namesOf(file)
        if (output === undefined)
          return await restoreInPlace(needFolders(), name, { ...options, names, atMs, deletedOnly, signal })
        using handle = await needFolders().read(name, signal)
        const { folder } = handle
        const write = async (top: Directory) => {
          const { reader, nodes } = folder.state
          const { cid } = await resolvePath(reader, { root: top.picture, path: names }, { signal })
          await folder.state.bring(cid, { signal })
          const asItWas = { preserveMode: true, preserveMtime: true, attributesAt: attributesBelow(nodes, top, names) }
          return await writeTo({ reader, random }, cid, output, { ...asItWas, signal })
        }
        const evidence = await needFolders().history.evidence(folder, atMs, { signal })
        const { path, files } = await folder.state.picture(atMs, write, { evidence, signal })
        return { name, path, files }
      }),
    purge: (name, file, options = {}) =>
      operations.run(options, async (signal) => {
        return { name, file, versions: await needFolders().history.purge(name, namesOf(file), signal) }
      }),
  }
}

async function restoreInPlace(
  folders: AllFolders,
  typed: string,
  { names, atMs, ...how }: RestoreOptions & ChangeOptions & { names: string[]; atMs: number; signal: AbortSignal },
): ReturnType<PeerFolders['restore']> {
  const { state, disk, options, files } = await folders.write(typed, how.signal, async (folder) => {
    const { state, disk, options } = writable(folder)
    const evidence = await folders.history.evidence(folder, atMs, how)
    return { state, disk, options, files: await state.restore(names, atMs, { ...how, evidence }) }
  })
  const { name, path, mode, only, lean } = options
  const restored = { name, path: path === undefined ? [name, ...names].join('/') : join(path, ...names), files }
  if (names.length === 0 && (await disk.wasRemoved?.())) {
    // Opened anew, it knows nothing of what lay there, and takes nothing for deleted. Nobody may interrupt it half-way.
    await folders.close(name)
    await folders.join({ name, path, mode, only, lean })
    return { ...restored, files: state.state.top?.files ?? 0 }
  }
  const { why } = disk.status()
  return why === undefined ? restored : { ...restored, note: `nothing is written here for now: ${why}` }
}

/** `a/b/`, as shells complete it, and `./a/b` too. */
function namesOf(file: string | undefined): string[] {
  return (file ?? '').split('/').filter((name) => name !== '' && name !== '.')
}

export function changeOf({ what, atMs, sizeBytes, cid, ...change }: Change): FolderChange {
  return { ...change, change: what, at: timeOf(atMs), size: sizeBytes, cid: cid?.toString() ?? null }
}

const lastDateMs = 8.64e15

export function timeOf(atMs: number): string {
  return new Date(Math.min(atMs, lastDateMs)).toISOString()
}

// Applies one queued change (puller.ts) to its path. A file's content is downloaded, or comes from a file that was *set
// aside* when it was replaced or removed. The *placer* makes the final change on the disk.
import { codeOf } from '../../../base/errors.ts'
import { discardingWriter } from '../../../content/files/add/add.ts'
import { AddRun } from '../../../content/files/add/add-run.ts'
import { defaultProfile } from '../../../content/files/unixfs/profiles.ts'
import type { Wanted } from '../../types.ts'
import { ownersMode, stepTo } from '../decide.ts'
import type { FileStat } from '../fs/user-files.ts'
import { parentOf } from '../index/file-index.ts'
import { Downloader } from './downloader.ts'
import type { Parents } from './parents.ts'
import type { Postponed } from './postponed.ts'
import type { PullerDeps } from './puller-deps.ts'

export class PathPuller {
  readonly #deps: PullerDeps
  readonly #parents: Parents
  readonly #postponed: Postponed
  readonly #downloader: Downloader

  constructor(deps: PullerDeps, { parents, postponed }: { parents: Parents; postponed: Postponed }) {
    this.#deps = deps
    this.#parents = parents
    this.#postponed = postponed
    this.#downloader = new Downloader(deps)
  }

  /** `onWritten` is called once a file's content is on the disk, before the placer moves it to its path. */
  async pull(wanted: Wanted, signal: AbortSignal, onWritten: () => void): Promise<void> {
    const { files, root, index, state, mode, held, onChanged } = this.#deps
    const { path, item } = wanted

    // A held path awaits the user's decision. `admit` throws, unless this change equals its content and ends the hold.
    if (held.has(path)) await held.admit(wanted).then(() => onChanged(path))

    const entry = index.get(path)
    // Skip the `stat` for an unindexed path, except in receive mode. Such a path is nearly always vacant, and the
    // placer checks it anyway.
    const diskStat = entry || mode === 'receive' ? await files.stat(root.at(path)) : undefined
    // Assume here that a database's write-ahead log is unchanged. The placer checks it later.
    const stat = diskStat && { ...diskStat, journal: entry?.stat.journal }

    // The step is 'put' for a vacant path, 'replace' for an unchanged older version, and 'scan' for a local change.
    const step = item && stepTo(wanted, entry, stat)
    const needsBytes = step === 'put' || step === 'replace'

    if (item?.type === 'file' && needsBytes) {
      const isReused = await this.#reuseSetAside(wanted, { mode: ownersMode(item) }, onWritten)
      if (isReused) return
    }

    // In receive mode, no scan will share a locally changed file. Unless it already has the wanted content, download
    // the wanted version anyway; the placer renames the local file out of the way.
    let isInTheWay = false
    if (step === 'scan' && mode === 'receive') {
      const isIdentical = await this.#indexIfIdentical(wanted, diskStat)
      isInTheWay = !isIdentical
    }

    if (item && (needsBytes || isInTheWay)) {
      await this.#parents.need(parentOf(path))
      if (item.type === 'link') await state.fetchDag(item.cid, { signal })
      if (item.type === 'file')
        return await this.#downloader.receive(wanted, item, { signal, onWritten, isRetry: this.#postponed.has(path) })
    }

    // No file has to be downloaded for this change, such as a removal, a directory, a link or a new mode.
    await this.#deps.placer.place(wanted)
  }

  /** If a local file already has the wanted content, indexes it and returns true. */
  async #indexIfIdentical({ path, item, tag }: Wanted, diskStat: FileStat | undefined): Promise<boolean> {
    const { files, root, index, turns, storage } = this.#deps
    if (item?.type !== 'file' || diskStat?.kind !== 'file' || diskStat.sizeBytes !== item.sizeBytes) return false

    const run = new AddRun(discardingWriter, { profile: defaultProfile })
    const { cid } = await files.add(run, root.at(path))
    if (!cid.equals(item.cid)) return false

    await storage.record([storage.at(path, item)])
    await turns.run(() => index.write([{ entry: { path, tag, item, stat: diskStat, isMount: false } }]))
    return true
  }

  /**
   * Tries to move a set-aside file to the wanted path instead of downloading it, and returns true on success. This
   * applies remote renames, which arrive as a deletion and a new file.
   */
  #reuseSetAside(wanted: Wanted, attributes: { mode: number }, onWritten: () => void): Promise<boolean> {
    const { setAside, files, placer } = this.#deps
    return setAside.reuse(wanted, async (path, aside) => {
      await this.#parents.need(parentOf(wanted.path))
      await files.setAttributes(path, attributes)
      onWritten()
      // A file cannot be renamed across file systems; it is then written normally.
      return await placer
        .place(wanted, { path, isSynced: true, aside })
        .catch((error: unknown) => (codeOf(error) === 'DISK_FAILED' ? false : Promise.reject(error)))
    })
  }
}

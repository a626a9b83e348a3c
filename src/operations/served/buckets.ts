// Folders as buckets of objects: each read first brings the folder up to its register, and each write is a commit.

import type { Committer } from '../../folders/commits/committer.ts'
import { requireOutsideRules } from '../../folders/ignore/protection.ts'
import { fileTimeOf } from '../../folders/map/dates.ts'
import type { State } from '../../folders/map/types.ts'
import { requireDepth } from '../../folders/move.ts'
import { pathOfKey } from '../../folders/objects/keys.ts'
import { mergeKeys, walkKeys } from '../../folders/objects/listing.ts'
import type { ObjectFolders } from '../../folders/objects/object-folders.ts'
import type { Indexed, ObjectIndex } from '../../folders/objects/object-index.ts'
import { objectIn, type Place, placeAt, putsFor, versionsIn } from '../../folders/objects/rows.ts'
import type { OpenFolder } from '../../folders/open-folder.ts'
import { NodeError } from '../../home/errors.ts'
import type { Online } from '../../node/online.ts'
import type { Bucket, BucketOptions, Buckets, ObjectInfo, ObjectVersion, Page } from './objects.ts'

const keyBytesMax = 1_024

interface Served {
  open(...given: Parameters<Buckets['open']>): Promise<OpenFolder>
}

export function bucketsOf(served: Served, needOnline: () => Online): Buckets {
  return {
    async open(grant, name, use, options) {
      const { signal } = options
      const folder = await served.open(grant, name, use, { signal })
      const { objects, components } = needOnline()
      if (!folder.state.mayUpgrade()) await components.pins.requireUpgraded('S3', { signal })
      return new FolderBucket(objects!, folder, options)
    },
  }
}

class FolderBucket implements Bucket {
  readonly folder: OpenFolder
  readonly #committer: Committer
  readonly #index: ObjectIndex
  readonly #signal: AbortSignal
  readonly #onMinorityRead: BucketOptions['onMinorityRead']

  constructor(objects: ObjectFolders, folder: OpenFolder, { signal, onMinorityRead }: BucketOptions) {
    this.folder = folder
    this.#committer = objects.committerOf(folder)
    this.#index = objects.indexOf(folder)
    this.#signal = signal
    this.#onMinorityRead = onMinorityRead
  }

  head: Bucket['head'] = async (key, versionId) => {
    await this.#sync()
    const { row } = await this.#placeOf(key, this.folder.state.state)
    return versionId === undefined
      ? objectIn(key, row)
      : versionsIn(key, row).find((one) => one.versionId === versionId)
  }

  list: Bucket['list'] = async (query) => {
    await this.#updateIndex()
    const page: Page<ObjectInfo> = { items: [], prefixes: [], next: undefined }
    let after = query.after
    for (const one of walkKeys((first) => this.#index.from('live', first), query)) {
      if (page.items.length + page.prefixes.length >= query.limit) return { ...page, next: { after } }
      after = typeof one === 'string' ? one : one.key
      if (typeof one === 'string') page.prefixes.push(one)
      else page.items.push(one.object())
    }
    return page
  }

  versions: Bucket['versions'] = async ({ afterVersion, ...query }) => {
    await this.#updateIndex()
    const { state } = this.folder.state
    const seek = (first: Buffer): Iterable<Indexed> =>
      mergeKeys(this.#index.from('live', first), this.#index.from('past', first))
    const page: Page<ObjectVersion> = { items: [], prefixes: [], next: undefined }
    let last: Page<ObjectVersion>['next'] = { after: query.after, ...(afterVersion && { afterVersion }) }
    const isFull = (): boolean => page.items.length + page.prefixes.length >= query.limit
    for (const one of walkKeys(seek, query, { isInclusive: afterVersion !== undefined })) {
      if (typeof one === 'string') {
        if (isFull()) return { ...page, next: last }
        page.prefixes.push(one)
        last = { after: one }
        continue
      }
      const all = versionsIn(one.key, (await this.#placeOf(one.key, state)).row)
      const skipped = one.key === query.after ? all.findIndex(({ versionId }) => versionId === afterVersion) + 1 : 0
      for (const version of all.slice(skipped)) {
        if (isFull()) return { ...page, next: last }
        page.items.push({ ...version, isLatest: version === all[0] })
        last = { after: one.key, afterVersion: version.versionId }
      }
    }
    return page
  }

  write: Bucket['write'] = async ({ key, object, check }) => {
    if (key === '' || Buffer.byteLength(key) > keyBytesMax || !key.isWellFormed())
      throw new NodeError('REQUEST_INVALID', `a key has between 1 and ${keyBytesMax} bytes of UTF-8`)
    const names = pathOfKey(key)
    requireOutsideRules(names)
    if (object) requireDepth(names.length)
    const item = object && {
      ...{ type: 'file' as const, cid: object.content.cid, sizeBytes: object.content.sizeBytes },
      ...{ dagBytes: object.content.dagBytes, mode: 0o644, extension: object.extension },
      mtimeMs: fileTimeOf(object.mtimeMs),
    }
    const decide = async (state: State): ReturnType<typeof putsFor> => {
      const place = await this.#placeOf(key, state)
      check?.(objectIn(key, place.row))
      return await putsFor(this.folder.state.nodes, place, item)
    }
    const after = await this.#committer.commit({ key, content: item, decide }, this.#signal)
    return item && objectIn(key, (await this.#placeOf(key, after)).row)
  }

  #placeOf(key: string, { top }: State): Promise<Place> {
    return placeAt(this.folder.state.nodes, top, pathOfKey(key))
  }

  async #sync(): Promise<void> {
    if (!this.#onMinorityRead) return void (await this.#committer.view.sync(this.#signal))
    const consistency = await this.#committer.reads.sync(this.#signal)
    if (consistency !== 'linearizable') this.#onMinorityRead(consistency)
  }

  async #updateIndex(): Promise<void> {
    await this.#sync()
    if (!this.#index.isCurrent) await this.#index.update({ signal: this.#signal })
  }
}

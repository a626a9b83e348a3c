// The operations that read content by reference: to files, as bytes, as a listing or as a CAR, and the search for its providers.
// Each runs under a lease of `Reading`, so that a collection never removes what it has fetched.

import type { CatOptions, Entry, Found, GetOptions, Got } from '../api/content.ts'
import type { LongOptions } from '../api/operation.ts'
import { fetchingAndWriting } from '../core/progress.ts'
import { lastName } from '../core/ref.ts'
import { exportCar } from '../files/read/car.ts'
import { listDirectory } from '../files/read/list.ts'
import { readFile } from '../files/read/read.ts'
import { resolvePath } from '../files/read/resolve.ts'
import type { Online, OnlineDeps } from '../node/online.ts'
import { writeContent } from './content.ts'
import { attributesOfRef } from './folders/folders.ts'
import { requireNoMount } from './mounts/places.ts'
import type { Operations } from './operations.ts'
import type { Reading } from './reading.ts'

interface ContentReadsDeps extends OnlineDeps {
  operations: Operations
  reading: Reading
  online: () => Online | undefined
  needOnline: () => Online
}

export class ContentReads {
  readonly #deps: ContentReadsDeps

  constructor(deps: ContentReadsDeps) {
    this.#deps = deps
  }

  get(ref: string, given: GetOptions = {}): Promise<Got> {
    const options = { ...given, onProgress: fetchingAndWriting(given.onProgress) }
    const deps = { ...this.#deps, table: this.#deps.store.table('written') }
    return this.#deps.reading.run(ref, 'get', options, async (content, resolved, signal) => {
      const folders = options.preserveMode || options.preserveMtime ? this.#deps.online()?.folders : undefined
      const attributesAt = await attributesOfRef(folders, content, { ref, path: resolved.path, signal })
      // Recorded pieces are served to other machines.
      const writing = resolved.space ? { ...deps, pieces: undefined } : deps
      const requirePlace = (path: string): Promise<void> =>
        requireNoMount(deps, path, 'write it elsewhere and copy it in')
      return await writeContent(content, resolved, writing, {
        ...options,
        name: lastName(ref),
        requirePlace,
        attributesAt,
        signal,
      })
    })
  }

  async *cat(ref: string, options: CatOptions = {}): AsyncGenerator<Uint8Array> {
    const { offset, length } = options
    yield* this.#deps.reading.stream(ref, 'cat', options, async function* (content, resolved, signal) {
      const target = await resolvePath(content, resolved, { signal })
      yield* readFile(content, target.cid, { offset, length, signal })
    })
  }

  async *ls(ref: string, options: LongOptions & { recursive?: boolean | undefined } = {}): AsyncGenerator<Entry> {
    const { recursive = false } = options
    yield* this.#deps.reading.stream(ref, 'ls', options, async function* (content, resolved, signal) {
      const target = await resolvePath(content, resolved, { signal })
      for await (const { name, cid, sizeBytes, type } of listDirectory(content, target.cid, { recursive, signal }))
        yield { name, cid: cid.toString(), size: sizeBytes ?? null, type }
    })
  }

  async *find(ref: string, options: LongOptions = {}): AsyncGenerator<Found> {
    const { findProviders } = this.#deps.needOnline().components
    const resolve = (signal: AbortSignal) => this.#deps.reading.resolve(ref, { signal })
    yield* this.#deps.operations.stream(options, async function* (signal) {
      const { root, space } = await resolve(signal)
      if (space) return
      for await (const { peer, addresses, via } of findProviders(root, { signal }))
        yield { peerId: peer, addresses, via }
    })
  }

  async *exportCar(ref: string, options: LongOptions = {}): AsyncGenerator<Uint8Array> {
    yield* this.#deps.reading.stream(ref, 'export', options, async function* (content, resolved, signal) {
      const target = await resolvePath(content, resolved, { signal })
      await content.bring(target.cid, { signal })
      yield* exportCar(content, [target.cid], { signal })
    })
  }
}

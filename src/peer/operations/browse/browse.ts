// The operations that look at content without keeping it. sources.ts has the places from which a view reads.
import type { ContentView, ViewEntry } from '../../../api/browse.ts'
import type { Found } from '../../../api/content.ts'
import type { LongOptions } from '../../../api/operation.ts'
import type { Peer } from '../../../api/operations.ts'
import { Lru } from '../../../base/lru.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { declaredSizeOf, listDirectory } from '../../../content/files/read/list.ts'
import { readFile } from '../../../content/files/read/read.ts'
import { type Resolved, resolvePath } from '../../../content/files/read/resolve.ts'
import { zipOf } from '../../../content/files/read/zip.ts'
import { isForGuest } from '../../../core/input/pasted-message.ts'
import { pathOf } from '../../../core/ref.ts'
import { NodeError } from '../../home/errors.ts'
import type { Delivery } from '../../sharing/tickets/guest/stream.ts'
import { networkSource, outsideSource, type Reader, type Source, type SourceDeps, ticketSource } from './sources.ts'

type Methods = Peer['browse']

interface Target extends Resolved {
  name: string
  isRoot: boolean
}

const viewsMax = 256

export class Browse implements Methods {
  readonly #deps: SourceDeps
  readonly #views = new Lru<string, Source>(viewsMax)

  constructor(deps: SourceDeps) {
    this.#deps = deps
  }

  open: Methods['open'] = (ref, options = {}) =>
    this.#deps.operations.run(options, async (signal): Promise<ContentView> => {
      const source = await this.#sourceOf(ref, { ...options, signal })

      const view = Buffer.from(this.#deps.ports.random.bytes(16)).toString('hex')
      this.#views.set(view, source)
      return { view, ...source.about }
    })

  stat: Methods['stat'] = async (view, file, options = {}) => {
    const entries = this.#at(view, file, options, async function* ({ name, cid, type, block, sizeBytes }) {
      const size = type === 'directory' ? declaredSizeOf(block) : sizeBytes
      yield { name, cid: cid.toString(), type, size: size ?? null }
    })

    const [entry] = await Array.fromAsync(entries)
    return entry!
  }

  list: Methods['list'] = (view, file, options = {}) =>
    this.#at(view, file, options, async function* (target, { blocks, signal }): AsyncGenerator<ViewEntry> {
      for await (const { name, cid, type, sizeBytes, declaredBytes } of listDirectory(blocks, target.cid, { signal }))
        yield { name, cid: cid.toString(), type, size: sizeBytes ?? declaredBytes ?? null }
    })

  read: Methods['read'] = (view, file, { offset, length, ...options } = {}) =>
    this.#at(view, file, options, async function* ({ cid, sizeBytes, isRoot }, { blocks, signal, onDelivered }) {
      yield* readFile(blocks, cid, { offset, length, signal })

      // A preview asks for a range, so that it does not end a `send` with `once`.
      const isWhole = offset === undefined && length === undefined
      if (isRoot && isWhole) await onDelivered?.({ doneBytes: sizeBytes ?? 0 })
    })

  zip: Methods['zip'] = (view, file, { name, ...options } = {}) => {
    const { clock } = this.#deps.ports

    return this.#at(view, file, options, async function* (target, reader) {
      const { blocks, signal, onDelivered } = reader
      if (target.type !== 'directory') throw new FilesError('NOT_DIRECTORY', `'${target.name}' is not a directory`)

      yield* zipOf(blocks, target, { name: name ?? target.name, atMs: clock.nowMs(), signal })
      if (target.isRoot && onDelivered) await onDelivered(await archivedPart(target, reader))
    })
  }

  providers: Methods['providers'] = (view, options = {}) => {
    const source = () => this.#need(view)

    return this.#deps.operations.stream(options, async function* (signal): AsyncGenerator<Found> {
      yield* source().providers?.(signal) ?? []
    })
  }

  #sourceOf(
    ref: string,
    { signal, password, ...options }: NonNullable<Parameters<Methods['open']>[1]> & { signal: AbortSignal },
  ): Promise<Source> {
    if (isForGuest(ref, { password })) return ticketSource(this.#deps, ref, { password, signal })

    const isOutside = options.public && this.#deps.state.config().network === 'private'
    return isOutside ? outsideSource(this.#deps, ref, signal) : networkSource(this.#deps, ref, signal)
  }

  /** Runs `work` on a path of a view. */
  #at<T>(
    view: string,
    file: string | undefined,
    options: LongOptions,
    work: (target: Target, reader: Reader) => AsyncIterable<T>,
  ): AsyncGenerator<T> {
    return this.#deps.operations.stream(options, (signal) => {
      const source = this.#need(view)
      const below = pathOf(file?.split('/') ?? [], file ?? '')

      return source.read(async function* (reader) {
        const { blocks, ref, signal } = reader
        const resolved = await resolvePath(blocks, { root: ref.root, path: [...ref.path, ...below] }, { signal })
        yield* work({ ...resolved, name: below.at(-1) ?? source.about.name, isRoot: below.length === 0 }, reader)
      }, signal)
    })
  }

  #need(view: string): Source {
    const source = this.#views.get(view)
    if (!source) throw new NodeError('REF_NOT_FOUND', 'this view has ended; open the content again')

    return source
  }
}

/** A ZIP archive has no symbolic links, so the sender must not take them as delivered. */
async function archivedPart({ cid }: Target, { blocks, signal }: Reader): Promise<Delivery> {
  const delivery = { doneBytes: 0, refused: 0 }
  for await (const { type, sizeBytes } of listDirectory(blocks, cid, { recursive: true, signal })) {
    if (type === 'file') delivery.doneBytes += sizeBytes ?? 0
    else if (type !== 'directory') delivery.refused++
  }

  return delivery
}

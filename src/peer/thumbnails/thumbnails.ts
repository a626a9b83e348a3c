// Returns thumbnails of pictures, from a cache or from the decoder. It does no access control: callers must request
// only files that they found under a path that the client may read.
import type { CID } from 'multiformats/cid'
import type { CheckResult } from '../../api/peer.ts'
import { type Abortable, withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import { Lru } from '../../base/lru.ts'
import { chore, type Worker } from '../../base/worker.ts'
import { readFile } from '../../content/files/read/read.ts'
import { resolvePath } from '../../content/files/read/resolve.ts'
import type { BlockReader } from '../../core/ports.ts'
import type { Ref } from '../../core/ref.ts'
import type { Space } from '../../folders/private/private-folder.ts'
import type { Reading } from '../ground/reading/reading.ts'
import { thumbnailCheck } from './check.ts'
import { Decoder } from './decoder.ts'
import { DiskCache } from './disk-cache.ts'
import { ThumbnailFailure } from './failure.ts'
import { formatOf, signatureBytes } from './formats.ts'
import { JobQueue } from './job-queue.ts'
import { thumbnailLimits as limits } from './limits.ts'
import { PrivateCache } from './private-cache.ts'
import type { ThumbnailSize } from './sizes.ts'

export interface ThumbnailsDeps {
  log: Log
  clock: Clock
  home: { at(name: string): string }
  reading: Pick<Reading, 'run' | 'isHere'>
  /** The cache for thumbnails of plain content. Default: `thumbnails` in the home directory. */
  thumbnailCache?: Pick<DiskCache, keyof DiskCache> | undefined
}

export interface Picture {
  cid: CID
  /** The private folder that contains the picture, if any. */
  space?: Space | undefined
}

export class Thumbnails implements Worker, AsyncDisposable {
  readonly name = 'thumbnails'
  readonly #decoder: Decoder
  readonly #deps: ThumbnailsDeps
  readonly #disk: Pick<DiskCache, keyof DiskCache>
  readonly #private: PrivateCache
  readonly #queue = new JobQueue<Uint8Array>(limits)
  readonly #failures = new Lru<string, { failure: ThumbnailFailure; untilMs: number }>(limits.failuresMax)

  constructor(deps: ThumbnailsDeps, decoder = new Decoder(deps)) {
    this.#deps = deps
    this.#decoder = decoder
    this.#disk = deps.thumbnailCache ?? new DiskCache(deps.home.at('thumbnails'), limits, deps.log)
    this.#private = new PrivateCache(deps)
  }

  /** Returns WebP. Throws NO_THUMBNAIL, THUMBNAILS_BUSY, and what reading throws. */
  async of(picture: Picture, size: ThumbnailSize, options: Abortable = {}): Promise<Uint8Array> {
    const { cid, space } = picture
    const pictureKey = `${space?.id ?? ''} ${cid}`
    const key = `${pictureKey} ${size}`

    const cached = space ? this.#private.get(key) : await this.#disk.get(cid, size)
    if (cached) return cached

    const failed = this.#failures.get(pictureKey)
    if (failed && failed.untilMs > this.#deps.clock.monotonicMs()) throw failed.failure

    const make = async (signal: AbortSignal): Promise<Uint8Array> => {
      try {
        const bytes = await this.#decoder.decode(await this.#read(picture, signal), size, { signal })
        if (space) this.#private.put(key, space, bytes)
        else await this.#disk.put(cid, size, bytes)
        return bytes
      } catch (error) {
        if (error instanceof ThumbnailFailure) this.#remember(pictureKey, error)
        throw error
      }
    }

    return await this.#queue.run(key, make, options)
  }

  /** For `doctor`. */
  async check(options: Abortable): Promise<CheckResult> {
    return thumbnailCheck(await this.#decoder.support(options))
  }

  /** Deletes the thumbnails whose original is no longer stored here, such as after a purge. */
  prune(): Promise<void> {
    const { reading } = this.#deps
    return this.#disk.keepOnly((cid) => reading.isHere(cid))
  }

  status(): string {
    return 'deletes thumbnails whose original is gone'
  }

  readonly step: Worker['step'] = chore({ firstMs: limits.pruneEveryMs, everyMs: limits.pruneEveryMs }, () =>
    this.prune(),
  )

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#decoder[Symbol.asyncDispose]()
    await this.#disk.settled()
    this.#private[Symbol.dispose]()
  }

  #remember(key: string, failure: ThumbnailFailure): void {
    const untilMs = failure.isTemporary ? this.#deps.clock.monotonicMs() + limits.retryMs : Number.POSITIVE_INFINITY
    this.#failures.set(key, { failure, untilMs })
  }

  /** Reads the picture, which may have to be fetched from another machine, within a time limit. */
  async #read({ cid, space }: Picture, signal: AbortSignal): Promise<Uint8Array> {
    const { clock, reading } = this.#deps
    const support = await this.#decoder.support({ signal })
    if ('why' in support) throw new ThumbnailFailure('unavailable')

    const resolved = { root: cid, path: [], space }
    const read = (signal: AbortSignal): Promise<Uint8Array> =>
      reading.run(String(cid), 'cat', { signal, resolved }, (content, _, signal) =>
        readPicture(content, resolved, { formats: support.formats, signal }),
      )

    return await withDeadline(clock, limits.readMs, 'reading the picture', read, { signal })
  }
}

/** Reads a picture in full only if its first bytes show one of `formats`, and it is not too large. */
async function readPicture(
  content: BlockReader,
  ref: Ref,
  { formats, signal }: { formats: readonly string[]; signal: AbortSignal },
): Promise<Uint8Array> {
  const bytesUpTo = async (length: number): Promise<Uint8Array> =>
    Buffer.concat(await Array.fromAsync(readFile(content, ref.root, { length, signal })))

  const { type, sizeBytes = 0 } = await resolvePath(content, ref, { signal })
  const format = type === 'file' ? formatOf(await bytesUpTo(signatureBytes)) : undefined
  if (!format) throw new ThumbnailFailure('unknown')
  if (!formats.includes(format)) throw new ThumbnailFailure('unsupported')
  if (sizeBytes > limits.inputBytesMax) throw new ThumbnailFailure('bytes')

  return await bytesUpTo(sizeBytes)
}

// Takes one piece of a file from the page of an upload link: `PUT ./?piece&file=&cid=&size=&mtime=&sender=&offset=`.
// The answer has the offset at which to continue, as that of a folder's `upload/write` has, and a request without
// `offset` only asks for it. The piece that completes a file adds it. Between requests, the link keeps the whole chunks
// as it does for a guest with a ticket (partial-uploads.ts).
import { linkedController } from '../../../base/abort.ts'
import { NodeError } from '../../../peer/home/errors.ts'
import type { Link } from '../../../peer/sharing/links/link-table.ts'
import type { Links } from '../../../peer/sharing/links/links.ts'
import type { Resumption } from '../../../peer/sharing/links/partial-uploads.ts'
import { deliveryId } from '../../../peer/sharing/links/sent-before.ts'

interface Piece {
  name: string
  cid: string
  sizeBytes: number
  mtimeMs: number
  sender: string
  offset: number | undefined
}

/** Ends an attempt whose request does not have the rest of the file. */
const unfinished = new Error('the rest of the file follows in another request')

/** Returns how many bytes of the file the link has. That is its size only if it is in the folder. */
export async function receivePiece(
  links: Pick<Links, 'receive'>,
  { link, query }: { link: Link; query: URLSearchParams },
  { body, signal }: { body: () => AsyncIterable<Uint8Array>; signal: AbortSignal },
): Promise<number> {
  const { offset, ...file } = pieceOf(query)
  const { name, sender, cid, sizeBytes } = file
  const { controller, detach } = linkedController(signal)
  let reachedBytes = 0

  const resumption: Resumption = {
    id: deliveryId({ secret: link.secret, sender, names: [name], cid }),
    // The ID covers the CID, so a partial is the beginning of this very file.
    offer: async (partial) => {
      reachedBytes = partial?.sizeBytes ?? 0
      if (sizeBytes > 0 && offset !== reachedBytes) throw unfinished
      return partial !== undefined
    },
    interrupt: () => {
      if (reachedBytes < sizeBytes) controller.abort(new Error('the file is being sent again'))
    },
  }

  async function* content(): AsyncGenerator<Uint8Array> {
    for await (const bytes of body()) {
      reachedBytes += bytes.byteLength
      if (reachedBytes > sizeBytes)
        throw new NodeError('REQUEST_INVALID', 'the content is longer than its declared size')
      yield bytes
    }
    if (reachedBytes < sizeBytes) throw unfinished

    // From here on the connection is not needed. Stopping with it could leave the file counted, but not added.
    detach()
  }

  try {
    await links.receive(link, { ...file, content: content(), resumption }, { signal: controller.signal })
    return sizeBytes
  } catch (error) {
    if (error !== unfinished) throw error
    return reachedBytes
  } finally {
    detach()
  }
}

/** Throws REQUEST_INVALID. */
function pieceOf(query: URLSearchParams): Piece {
  const field = (name: string, pattern: RegExp): string => {
    const value = query.get(name) ?? ''
    if (!pattern.test(value)) throw new NodeError('REQUEST_INVALID', `the upload has no valid ${name}`)
    return value
  }
  const count = (name: string): number => Number(field(name, /^\d{1,15}$/))

  return {
    name: query.get('file') ?? '',
    cid: field('cid', /^b[a-z2-7]{58}$/),
    sizeBytes: count('size'),
    mtimeMs: Number(field('mtime', /^-?\d{1,16}$/)),
    // The prefix keeps a browser from claiming to be an address.
    sender: `browser ${field('sender', /^[\da-f]{32}$/)}`,
    offset: query.has('offset') ? count('offset') : undefined,
  }
}

// Data that is no file: blocks of JSON and CBOR, with links to other content or without. They come as they are, never turned into another
// format, which could not be checked against the CID; people get a page of them. Format: https://specs.ipfs.tech/http-gateways/path-gateway/
import { codecs } from '../core/block.ts'
import type { Resolved } from '../files/read/resolve.ts'
import { type Asked, type Format, mediaTypes } from './asked.ts'
import { dataPage } from './data-page.ts'
import { pagePolicy } from './page.ts'
import { pageFresh, type Reader, Refused, type Reply, ranged, type Shown, unlessKnown } from './reply.ts'

const formats = new Map<number, Format>([
  [codecs.json, 'json'],
  [codecs.cbor, 'cbor'],
  [codecs.dagJson, 'dag-json'],
  [codecs.dagCbor, 'dag-cbor'],
])

/** The format of a block; undefined if it is none of these. */
export function dataFormat({ cid }: Resolved): Format | undefined {
  return formats.get(cid.code)
}

/** Throws Refused. */
export function dataReply(reader: Reader, found: Resolved, own: Format): Reply {
  const { asked, headers } = reader
  const { cid, block } = found
  const plain = own.replace('dag-', '') as Format
  // JSON is readable as it is.
  if (asked.forPeople && own !== 'json') return pageReply(reader, found, own)
  const format = asked.format ?? own
  if (format !== own && format !== plain) throw otherFormat(asked, `${cid} is ${own}`)
  const shown: Shown = {
    etag: `"${cid}.${format}"`,
    type: mediaTypes[format],
    filename: asked.filename ?? `${cid}.${plain}`,
    disposition: plain === 'json' ? 'inline' : 'attachment',
  }
  return unlessKnown(reader, found, shown, (given) =>
    ranged(headers, given, block.bytes.byteLength, ({ offset, length }) =>
      block.bytes.subarray(offset, offset + length),
    ),
  )
}

export function otherFormat({ format }: Asked, what: string): Refused {
  return new Refused(406, `${what}, and is not turned into ${format}; '?format=raw' gives its block`)
}

function pageReply(reader: Reader, found: Resolved, own: Format): Reply {
  const shown: Shown = { etag: `"DagIndex-1_CID-${found.cid}"`, type: 'text/html; charset=utf-8' }
  return unlessKnown(reader, found, shown, (headers) => ({
    status: 200,
    headers: { ...headers, 'cache-control': pageFresh(reader), 'content-security-policy': pagePolicy },
    body: dataPage(found, own, reader.asked.origin),
  }))
}

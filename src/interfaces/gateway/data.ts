// Data that is no file: blocks of JSON and CBOR, with links to other content or without. They come as they are, never turned into another
// format, which could not be checked against the CID; people get a page of them. Format: https://specs.ipfs.tech/http-gateways/path-gateway/
import { codecs } from '../../core/block.ts'
import type { Resolved } from '../../content/files/read/resolve.ts'
import { type Asked, type Format, mediaTypes } from './request.ts'
import { dataPage } from './data-page.ts'
import { blockReply, htmlReply, type Reader, Refused, type Reply, type Shown } from './reply.ts'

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
  const { asked } = reader
  const { cid } = found
  const plain = own.replace('dag-', '') as Format
  // JSON is readable as it is.
  if (asked.forPeople && own !== 'json')
    return htmlReply(reader, found, `"DagIndex-1_CID-${cid}"`, () => dataPage(found, own, asked.origin))
  const format = asked.format ?? own
  if (format !== own && format !== plain) throw otherFormat(asked, `${cid} is ${own}`)
  const shown: Shown = {
    etag: `"${cid}.${format}"`,
    type: mediaTypes[format],
    filename: asked.filename ?? `${cid}.${plain}`,
    disposition: plain === 'json' ? 'inline' : 'attachment',
  }
  return blockReply(reader, found, shown)
}

export function otherFormat({ format }: Asked, what: string): Refused {
  return new Refused(406, `${what}, and is not turned into ${format}; '?format=raw' gives its block`)
}

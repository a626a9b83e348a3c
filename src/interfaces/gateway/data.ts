// Serves JSON, CBOR, DAG-JSON and DAG-CBOR blocks. They are never converted, because the result could not be verified
// against the CID. Browsers get an HTML page, except for plain JSON. Format:
// https://specs.ipfs.tech/http-gateways/path-gateway/

import type { Resolved } from '../../content/files/read/resolve.ts'
import { codecs } from '../../core/block.ts'
import { dataPage } from './data-page.ts'
import { blockReply, htmlReply, Refused, type Reply, type Representation, type RequestContext } from './reply.ts'
import { type ContentRequest, type Format, mediaTypes } from './request.ts'

const formats = new Map<number, Format>([
  [codecs.json, 'json'],
  [codecs.cbor, 'cbor'],
  [codecs.dagJson, 'dag-json'],
  [codecs.dagCbor, 'dag-cbor'],
])

/** The format of a block; undefined if its codec is not in `formats`. */
export function dataFormat({ cid }: Resolved): Format | undefined {
  return formats.get(cid.code)
}

/** Throws Refused if the requested format is neither the block's own nor its plain form (JSON for DAG-JSON). */
export function dataReply(reader: RequestContext, found: Resolved, own: Format): Reply {
  const { asked } = reader
  const { cid } = found
  const plain = own.replace('dag-', '') as Format

  // Plain JSON needs no HTML page, because a browser can display it directly.
  if (asked.forPeople && own !== 'json')
    return htmlReply(reader, found, `"DagIndex-1_CID-${cid}"`, () => dataPage(found, own, asked.origin))

  const format = asked.format ?? own
  if (format !== own && format !== plain) throw otherFormat(asked, `${cid} is ${own}`)

  const shown: Representation = {
    etag: `"${cid}.${format}"`,
    type: mediaTypes[format],
    filename: asked.filename ?? `${cid}.${plain}`,
    disposition: plain === 'json' ? 'inline' : 'attachment',
  }
  return blockReply(reader, found, shown)
}

export function otherFormat({ format }: ContentRequest, what: string): Refused {
  return new Refused(406, `${what}, and cannot be converted to ${format}; '?format=raw' gives its block`)
}

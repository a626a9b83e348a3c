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
export function dataReply(context: RequestContext, found: Resolved, blockFormat: Format): Reply {
  const { asked } = context
  const { cid } = found
  const plainFormat = blockFormat.replace('dag-', '') as Format

  // Plain JSON needs no HTML page, because a browser can display it directly.
  if (asked.forPeople && blockFormat !== 'json')
    return htmlReply(context, found, `"DagIndex-1_CID-${cid}"`, () => dataPage(found, blockFormat, asked.origin))

  const format = asked.format ?? blockFormat
  if (format !== blockFormat && format !== plainFormat) throw otherFormat(asked, `${cid} is ${blockFormat}`)

  const representation: Representation = {
    etag: `"${cid}.${format}"`,
    type: mediaTypes[format],
    filename: asked.filename ?? `${cid}.${plainFormat}`,
    disposition: plainFormat === 'json' ? 'inline' : 'attachment',
  }
  return blockReply(context, found, representation)
}

export function otherFormat({ format }: ContentRequest, what: string): Refused {
  return new Refused(406, `${what}, and cannot be converted to ${format}; '?format=raw' gives its block`)
}

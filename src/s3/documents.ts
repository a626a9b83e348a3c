// S3's XML documents: reading those of requests, and the elements that several replies share.
import {
  type Content,
  childrenOf,
  element,
  type Markup,
  readXml,
  textOf,
  type XmlElement,
  XmlError,
} from '../http/xml.ts'
import { S3Error } from './errors.ts'
import { s3Limits } from './limits.ts'

const xmlLimits = {
  bytesMax: s3Limits.xmlBytesMax,
  depthMax: s3Limits.xmlDepthMax,
  elementsMax: s3Limits.xmlElementsMax,
}

export const malformedXml = (why: string): S3Error => new S3Error('MalformedXML', why)

/** Undefined for an empty body. */
export async function readDocument(body: AsyncIterable<Uint8Array>, root: string): Promise<XmlElement | undefined> {
  const parsed = await readXml(body, xmlLimits).catch((error: unknown) => {
    if (!(error instanceof XmlError)) throw error
    throw new S3Error(error.code === 'XML_TOO_LARGE' ? 'MaxMessageLengthExceeded' : 'MalformedXML', error.message)
  })
  if (parsed && parsed.name !== root) throw malformedXml(`the root element must be ${root}`)
  return parsed
}

/** The texts of an element's children, by name. */
export function textsOf(parent: XmlElement): Map<string, string> {
  const texts = new Map<string, string>()
  for (const child of childrenOf(parent)) {
    if (texts.has(child.name) || childrenOf(child).length > 0)
      throw malformedXml(`${child.name} must appear once and contain only text`)
    texts.set(child.name, textOf(child))
  }
  return texts
}

export function resultDocument(root: string, ...content: Content[]): Markup {
  return element(root, content, { xmlns: 'http://s3.amazonaws.com/doc/2006-03-01/' })
}

/** One element for each value that is defined. */
export function fields(values: Record<string, Content | true>): Markup[] {
  const elements: Markup[] = []
  for (const [name, value] of Object.entries(values))
    if (value !== undefined) elements.push(element(name, typeof value === 'boolean' ? String(value) : value))
  return elements
}

/**
 * A key must not turn into another key, so characters that XML 1.0 lacks become references, as Amazon's server writes them. Strict
 * parsers refuse those, and their clients ask for `encoding-type=url`.
 */
export function exactText(text: string): Content {
  return text
    .split(/([^\t\n\r\x20-\uFFFD])/)
    .map((part, at) => (at % 2 === 0 ? part : { xml: `&#x${part.charCodeAt(0).toString(16)};` }))
}

const lastDateMs = Date.UTC(9999, 11, 31)
/** Times come from other members, and clients cannot parse years after 9999. */
export const dateOf = (atMs: number): Date => new Date(Math.max(0, Math.min(atMs, lastDateMs)))

/** Objects belong to the cluster, whichever key wrote them. */
export const owner = fields({ ID: 'potluck', DisplayName: 'potluck' })

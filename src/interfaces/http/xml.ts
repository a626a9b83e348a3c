// XML for the protocol adapters: a bounded parser for request bodies, and a writer that escapes all text.
import sax, { type QualifiedTag } from 'sax'
import { CodedError } from '../../base/errors.ts'

export class XmlError extends CodedError<'XML_INVALID' | 'XML_TOO_LARGE'> {}

export interface XmlLimits {
  readonly bytesMax: number
  /** The root has depth 1. */
  readonly depthMax: number
  /** The most elements and attributes in a document, counted together. */
  readonly elementsMax: number
}

export interface XmlName {
  /** A URI; empty for none. */
  readonly namespace: string
  /** The local name, without a prefix. */
  readonly name: string
}

export interface XmlElement extends XmlName {
  /** The attributes other than namespace declarations. */
  readonly attributes: readonly (XmlName & { readonly value: string })[]
  readonly children: readonly (XmlElement | string)[]
}

const xmlNamespace = 'http://www.w3.org/XML/1998/namespace'
const xmlnsNamespace = 'http://www.w3.org/2000/xmlns/'
/** Characters that XML 1.0 cannot carry, not even as references. */
const forbidden = /[^\t\n\r\x20-\uD7FF\uE000-\uFFFD\u{10000}-\u{10FFFF}]/gu
/** An optional prefix, and a local name that does not start with a digit, dash, dot or combining character. */
const qualifiedName = /^([^:]+:)?[^-.\d:\p{M}\u00B7\u203F\u2040][^:]*$/u

/** Reads and parses a body of at most `bytesMax`. Undefined if it is empty. Throws XmlError, or the error of `body`. */
export async function readXml(body: AsyncIterable<Uint8Array>, limits: XmlLimits): Promise<XmlElement | undefined> {
  const chunks: Uint8Array[] = []
  let sizeBytes = 0
  for await (const chunk of body) {
    sizeBytes += chunk.length
    if (sizeBytes > limits.bytesMax) throw tooLarge(`${limits.bytesMax} bytes`)
    chunks.push(chunk)
  }

  return sizeBytes === 0 ? undefined : parseXml(Buffer.concat(chunks), limits)
}

/**
 * Accepts UTF-8, and UTF-16 with a byte order mark. Refuses a DOCTYPE and all but the predefined entities. Throws
 * XmlError.
 */
export function parseXml(bytes: Uint8Array, limits: XmlLimits): XmlElement {
  if (bytes.length > limits.bytesMax) throw tooLarge(`${limits.bytesMax} bytes`)

  const tree = new TreeBuilder(limits)
  const refuseDeclaration = (): never => {
    throw invalid('a DOCTYPE or other declaration is not allowed')
  }

  const parser = sax.parser(true, { xmlns: true, strictEntities: true })
  parser.onerror = ({ message }) => {
    throw invalid(message.split('\n')[0]!.slice(0, 100))
  }
  parser.ondoctype = refuseDeclaration
  parser.onsgmldeclaration = refuseDeclaration
  parser.onattribute = () => tree.countItem()
  parser.onopentag = (tag) => tree.open(tag)
  parser.onclosetag = () => tree.close()
  parser.ontext = (text) => tree.addText(text)
  parser.oncdata = (text) => tree.addText(text)
  parser.write(decode(bytes)).close()

  if (!tree.root) throw invalid('it has no root element')
  return tree.root
}

/** Builds a document's elements from the parser's events, within the limits. */
class TreeBuilder {
  root: XmlElement | undefined
  readonly #limits: XmlLimits
  /** The children of each element that is not closed yet, outermost first. */
  readonly #open: (XmlElement | string)[][] = []
  #itemCount = 0

  constructor(limits: XmlLimits) {
    this.#limits = limits
  }

  /** Counts an element or an attribute. */
  countItem(): void {
    const { elementsMax } = this.#limits
    this.#itemCount++
    if (this.#itemCount > elementsMax) throw tooLarge(`${elementsMax} elements and attributes`)
  }

  open(tag: QualifiedTag): void {
    const { depthMax } = this.#limits
    this.countItem()
    if (this.#open.length >= depthMax) throw tooLarge(`${depthMax} levels`)
    if (this.root && this.#open.length === 0) throw invalid('it has more than one root element')

    const children: (XmlElement | string)[] = []
    const parsed = { ...elementOf(tag), children }
    this.#open.at(-1)?.push(parsed)
    this.#open.push(children)
    this.root ??= parsed
  }

  close(): void {
    this.#open.pop()
  }

  /** Joins adjacent text, and drops text outside the root. */
  addText(text: string): void {
    const siblings = this.#open.at(-1)
    if (!siblings) return

    const last = siblings.at(-1)
    if (typeof last === 'string') siblings[siblings.length - 1] = last + text
    else siblings.push(text)
  }
}

function encodingOf([firstByte]: Uint8Array): string {
  if (firstByte === 0xff) return 'utf-16le'
  return firstByte === 0xfe ? 'utf-16be' : 'utf-8'
}

function decode(bytes: Uint8Array): string {
  const encoding = encodingOf(bytes)
  let text: string
  try {
    text = new TextDecoder(encoding, { fatal: true }).decode(bytes)
  } catch {
    throw invalid(`it is not ${encoding}`)
  }

  if (text.search(forbidden) >= 0) throw invalid('it contains a control character')
  return text.replace(/\r\n?/g, '\n')
}

/** Applies the rules for namespaces that sax does not check. */
function elementOf(tag: QualifiedTag): Omit<XmlElement, 'children'> {
  const all = Object.values(tag.attributes)
  for (const { name } of [tag, ...all]) {
    if (!qualifiedName.test(name)) throw invalid('a name is malformed')
  }

  // sax looks prefixes up in a plain object, so it accepts `constructor` and `__proto__` as declared prefixes. Their
  // URI is then not a string.
  if ([tag, ...all].some(({ uri }) => typeof uri !== 'string')) throw invalid('a prefix is not bound')
  if (tag.uri === xmlnsNamespace) throw invalid('an element has a reserved namespace')
  if (all.some(({ prefix, local, value }) => prefix === 'xmlns' && local !== '' && value === ''))
    throw invalid('a prefix is bound to an empty namespace')

  const attributes = all
    .filter(({ uri }) => uri !== xmlnsNamespace)
    .map(({ uri, local, value }) => ({ namespace: uri, name: local, value }))
  const distinctNames = new Set(attributes.map(({ namespace, name }) => `${name} ${namespace}`))
  if (distinctNames.size < attributes.length) throw invalid('an attribute is repeated')

  return { namespace: tag.uri, name: tag.local, attributes }
}

const invalid = (why: string): XmlError => new XmlError('XML_INVALID', `the XML is not valid: ${why}`)
const tooLarge = (limit: string): XmlError => new XmlError('XML_TOO_LARGE', `the XML has more than ${limit}`)

/** The child elements, or those with a name. Without `namespace`, any namespace matches. */
export function childrenOf(parent: XmlElement | undefined, name?: string, namespace?: string): XmlElement[] {
  const isWanted = (child: XmlElement | string): child is XmlElement => {
    if (typeof child === 'string') return false
    if (name !== undefined && child.name !== name) return false
    return namespace === undefined || child.namespace === namespace
  }

  return parent?.children.filter(isWanted) ?? []
}

/** The text directly inside an element, not trimmed. */
export function textOf(parent: XmlElement): string {
  return parent.children.filter((child) => typeof child === 'string').join('')
}

/** Serialized XML. `element` inserts it unchanged, whereas it escapes strings. */
export interface Markup {
  readonly xml: string
}

/** `undefined` and `false` are left out. */
export type Content = Markup | string | number | undefined | false | readonly Content[]

export const xmlDeclaration = '<?xml version="1.0" encoding="UTF-8"?>\n'

/** `tag` and the names of attributes are written as they are, and must not come from a request. */
export function element(tag: string, content?: Content, attributes: Readonly<Record<string, string>> = {}): Markup {
  let start = tag
  for (const [name, value] of Object.entries(attributes)) start += ` ${name}="${escapeXml(value)}"`
  const inner = contentToXml(content)
  return { xml: inner === '' ? `<${start}/>` : `<${start}>${inner}</${tag}>` }
}

/** Writes a parsed element with its own namespace declarations, so that it means the same in any document. */
export function serialize({ namespace, name, attributes, children }: XmlElement): Markup {
  const isReserved = namespace === xmlNamespace
  const writtenAttributes: Record<string, string> = Object.create(null)
  if (!isReserved) writtenAttributes.xmlns = namespace

  for (const [index, attribute] of attributes.entries()) {
    if (attribute.namespace === '') {
      writtenAttributes[attribute.name] = attribute.value
    } else if (attribute.namespace === xmlNamespace) {
      writtenAttributes[`xml:${attribute.name}`] = attribute.value
    } else {
      writtenAttributes[`xmlns:a${index}`] = attribute.namespace
      writtenAttributes[`a${index}:${attribute.name}`] = attribute.value
    }
  }

  const content = children.map((child) => (typeof child === 'string' ? child : serialize(child)))
  return element(isReserved ? `xml:${name}` : name, content, writtenAttributes)
}

function contentToXml(content: Content): string {
  if (content === undefined || content === false) return ''
  if (typeof content !== 'object') return escapeXml(String(content))
  return 'xml' in content ? content.xml : content.map(contentToXml).join('')
}

const entities: Record<string, string> = { '&': '&amp;', '<': '&lt;', '>': '&gt;', '"': '&quot;' }

/** Characters that XML cannot carry become U+FFFD, so the document is always well-formed. */
function escapeXml(text: string): string {
  return text
    .replace(forbidden, '\uFFFD')
    .replace(/[&<>"\t\n\r]/g, (character) => entities[character] ?? `&#${character.charCodeAt(0)};`)
}

// S3's XML documents: parsing request bodies, and building the elements that several replies share.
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

/** Like `readDocument`, but throws for an empty body. */
export async function readSettings(body: AsyncIterable<Uint8Array>, root: string): Promise<XmlElement> {
  const document = await readDocument(body, root)
  if (!document) throw malformedXml(`the body must be a ${root} document`)
  return document
}

/**
 * The children of an element of a configuration. Anything unexpected is refused: a misspelled filter must not select
 * every object.
 */
export class Children {
  readonly size: number
  readonly #parent: XmlElement

  /** `names` lists the allowed child elements, separated by spaces. */
  constructor(parent: XmlElement, names: string) {
    const children = childrenOf(parent)
    const allowed = names.split(' ')
    const hasText = parent.children.some((child) => typeof child === 'string' && child.trim() !== '')
    if (hasText || children.some(({ name }) => !allowed.includes(name)))
      throw malformedXml(`${parent.name} can contain only ${allowed.join(', ')}`)

    this.size = children.length
    this.#parent = parent
  }

  has(name: string): boolean {
    return childrenOf(this.#parent, name).length > 0
  }

  /** The children called `name`, each of which may contain the elements in `names`. */
  groups(name: string, names: string): Children[] {
    return childrenOf(this.#parent, name).map((child) => new Children(child, names))
  }

  group(name: string, names: string): Children | undefined {
    return single(name, this.groups(name, names))
  }

  texts(name: string): string[] {
    return childrenOf(this.#parent, name).map((child) => {
      if (childrenOf(child).length > 0) throw malformedXml(`${name} must contain only text`)
      return textOf(child)
    })
  }

  text(name: string): string | undefined {
    return single(name, this.texts(name))
  }

  integer(name: string): number | undefined {
    const text = this.text(name)?.trim()
    if (text === undefined) return undefined
    // The lookahead refuses `-0`.
    if (!/^(?!-0)-?\d{1,15}$/.test(text)) throw malformedXml(`${name} must be an integer`)
    return Number(text)
  }

  /** The text of the child `name`. Throws unless the child exists and its text is one of `words`. */
  word<const T extends string>(name: string, words: readonly T[]): T {
    const text = this.text(name)?.trim()
    const word = words.find((allowed) => allowed === text)
    if (!word) throw malformedXml(`${name} must be ${words.join(' or ')}`)
    return word
  }
}

function single<T>(name: string, values: T[]): T | undefined {
  if (values.length > 1) throw malformedXml(`${name} must appear only once`)
  return values[0]
}

/** Parses an ISO 8601 time with a time zone into milliseconds. Undefined if it is invalid or before 1970. */
export function timeOf(text: string): number | undefined {
  const [time = '', day = ''] =
    /^(\d{4}-\d\d-\d\d)T\d\d:\d\d:\d\d(\.\d{1,9})?(Z|[+-]\d\d:\d\d)$/.exec(text.trim()) ?? []
  const atMs = Date.parse(time)
  // Check that the day exists: Date.parse accepts 30 February, and returns a day in March.
  return atMs >= 0 && new Date(day).toISOString().startsWith(day) ? atMs : undefined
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
  for (const [name, value] of Object.entries(values)) {
    if (value === undefined) continue

    const content = typeof value === 'boolean' ? String(value) : value
    elements.push(element(name, content))
  }
  return elements
}

/**
 * Preserves an object key exactly, by writing characters that XML 1.0 forbids as character references, as Amazon does.
 * Clients whose parsers reject those ask for `encoding-type=url`.
 */
export function exactText(text: string): Content {
  // Because the pattern captures, the forbidden characters end up at the odd indexes.
  const parts = text.split(/([^\t\n\r\x20-\uFFFD])/)
  return parts.map((part, index) => (index % 2 === 0 ? part : { xml: `&#x${part.charCodeAt(0).toString(16)};` }))
}

const lastDateMs = Date.UTC(9999, 11, 31)
/** Clamps a time to the years 1970 to 9999, which clients can parse. Other members may have stored any value. */
export const dateOf = (atMs: number): Date => new Date(Math.max(0, Math.min(atMs, lastDateMs)))

/** The owner reported for every bucket and object: they belong to the cluster, whichever access key wrote them. */
export const owner = fields({ ID: 'potluck', DisplayName: 'potluck' })

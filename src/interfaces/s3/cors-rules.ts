// A bucket's CORS rules: their XML, their stored form, and the headers that they give a request.
import { count, list, maybe, message, row, type TypeOf, text, word } from '../../core/shapes.ts'
import { element, type Markup, type XmlElement } from '../http/xml.ts'
import { Children, fields, malformedXml, resultDocument } from './documents.ts'
import { S3Error } from './errors.ts'
import { s3Limits } from './limits.ts'
import { isHeaderName, splitOnce } from './request.ts'

const { corsBytesMax: bytesMax, corsRulesMax, corsValuesMax } = s3Limits
const invalid = (why: string): S3Error => new S3Error('InvalidRequest', why)
const methods: readonly string[] = ['GET', 'HEAD', 'PUT', 'POST', 'DELETE']
const values = list('list of origins or headers', text('origin or header', bytesMax), corsValuesMax)
const ruleShape = row('rule', {
  id: maybe(text('ID', s3Limits.ruleIdCharactersMax)),
  origins: values,
  methods: list('list of methods', word('method', methods), corsValuesMax),
  headers: values,
  exposed: values,
  maxAgeSeconds: maybe(count('MaxAgeSeconds')),
})
export type CorsRule = TypeOf<typeof ruleShape>
export const corsRules = message(list('number of rules', ruleShape, corsRulesMax), {
  bytesMax,
  refuse: (what) => invalid(`the CORS configuration has ${what}`),
})

export function corsRulesIn(document: XmlElement): readonly CorsRule[] {
  const names = 'ID AllowedOrigin AllowedMethod AllowedHeader ExposeHeader MaxAgeSeconds'
  const rules = new Children(document, 'CORSRule').groups('CORSRule', names).map(ruleOf)
  if (rules.length === 0) throw malformedXml('the configuration needs a CORSRule')
  // Encoding checks the methods and the limits.
  return corsRules.decode(corsRules.encode(rules))
}

function ruleOf(ruleXml: Children): CorsRule {
  const trimmedTexts = (name: string): string[] => ruleXml.texts(name).map((value) => value.trim())
  const origins = trimmedTexts('AllowedOrigin')
  const headers = trimmedTexts('AllowedHeader')
  const exposed = trimmedTexts('ExposeHeader')

  if (origins.length === 0 || !ruleXml.has('AllowedMethod'))
    throw malformedXml('every CORSRule needs an AllowedOrigin and an AllowedMethod')
  const isInvalidPattern = (pattern: string): boolean => {
    const wildcardCount = pattern.split('*').length - 1
    return pattern === '' || wildcardCount > 1
  }
  if ([...origins, ...headers].some(isInvalidPattern))
    throw invalid('an origin or header cannot be empty, and has at most one wildcard')

  if (![...headers, ...exposed].every(isName)) throw invalid('the name of a header is not valid')

  const maxAgeSeconds = ruleXml.integer('MaxAgeSeconds')
  return { id: ruleXml.text('ID'), origins, methods: trimmedTexts('AllowedMethod'), headers, exposed, maxAgeSeconds }
}

export function corsDocument(rules: readonly CorsRule[]): Markup {
  const each = (name: string, texts: readonly string[]): Markup[] => texts.map((value) => element(name, value))
  const described = rules.map((rule) =>
    element('CORSRule', [
      fields({ ID: rule.id, MaxAgeSeconds: rule.maxAgeSeconds }),
      each('AllowedOrigin', rule.origins),
      each('AllowedMethod', rule.methods),
      each('AllowedHeader', rule.headers),
      each('ExposeHeader', rule.exposed),
    ]),
  )
  return resultDocument('CORSConfiguration', described)
}

/**
 * The CORS response headers from the first rule that allows the request, or undefined if none does. The requested
 * header names in `headers` must be in lowercase.
 */
export function corsHeaders(
  rules: readonly CorsRule[],
  { origin, method, headers }: { origin: string; method: string; headers: readonly string[] },
): Record<string, string> | undefined {
  const allows = (rule: CorsRule): boolean => {
    if (!rule.methods.includes(method)) return false
    if (!rule.origins.some((pattern) => matches(pattern, origin))) return false
    return headers.every((name) => rule.headers.some((pattern) => matches(pattern.toLowerCase(), name)))
  }

  const rule = rules.find(allows)
  if (!rule) return undefined

  const isPublic = rule.origins.includes('*')
  const all = {
    'access-control-allow-origin': isPublic ? '*' : origin,
    'access-control-allow-credentials': isPublic ? '' : 'true',
    'access-control-allow-methods': rule.methods.join(', '),
    'access-control-allow-headers': headers.join(', '),
    // Validate the names again, because any writer of the folder can store a rule without the checks above.
    'access-control-expose-headers': rule.exposed.filter(isName).join(', '),
    'access-control-max-age': String(rule.maxAgeSeconds ?? ''),
  }

  return Object.fromEntries(Object.entries(all).filter(([, value]) => value !== ''))
}

/** Like `isHeaderName`, but also accepts capitals. `toLowerCase` would turn some other characters into valid ones. */
const isName = (name: string): boolean => isHeaderName(name.replace(/[A-Z]/g, 'a'))

function matches(pattern: string, value: string): boolean {
  if (!pattern.includes('*')) return pattern === value
  const [start, end] = splitOnce(pattern, '*')
  return value.length >= start.length + end.length && value.startsWith(start) && value.endsWith(end)
}

// Parsers for the values of settings, which come from the command line as text and from config.json as JSON. Each
// throws an error whose message completes the sentence "the key must be".

import { isAbsolute } from 'node:path'
import { CoreError } from '../../core/block.ts'
import { normalizeValue } from '../../core/input/text.ts'
import { limits } from '../../core/limits.ts'
import { times } from '../../core/times.ts'
import { exactSize, parseRate } from '../../core/units.ts'

export const textList = (value: unknown): string[] => {
  const list = typeof value === 'string' ? value.split(/[\s,]+/).filter((item) => item !== '') : value
  if (!Array.isArray(list) || list.some((item) => typeof item !== 'string')) throw invalid('a list of strings')
  return list as string[]
}

export const hostPort = (example: string) => (value: unknown) => {
  // Also accept a URL, because `start` prints these addresses in that form.
  const match = typeof value === 'string' && /^(?:http:\/\/)?([^\s/]+:(\d{1,5}))\/?$/.exec(value)
  const [, address, port] = match || []
  if (address === undefined || Number(port) > 65_535) throw invalid(`HOST:PORT, such as ${example}`)

  return address
}

/** A parser for the address of an optional listener; `off` becomes ''. `port` is only the example in its error. */
export function listener(port: number): (value: unknown) => string {
  const read = hostPort(`127.0.0.1:${port}, or off`)
  return (value) => (value === '' || value === 'off' ? '' : read(value))
}

export function httpsOrigin(value: unknown): string {
  if (value === '') return ''

  const url = typeof value === 'string' ? URL.parse(value) : null
  if (url?.protocol === 'https:' && url.href === `${url.origin}/`) return url.origin
  throw invalid('an https URL without a path, such as https://nas.lan:8443')
}

/** Labels of up to 63 characters, separated by dots. The last is not a number, which rules out IPv4 addresses. */
const hostNamePattern = /^([\w-]{1,63}\.)*(?!\d+$)[\w-]{1,63}$/

/** Parses a host name, and converts it to lowercase and Punycode, as clients send it. */
export function domainName(value: unknown): string {
  if (value === '') return value

  const isBareHost = typeof value === 'string' && !/[/:?#@\\]/.test(value)
  const url = isBareHost ? URL.parse(`http://${value}`) : null
  const name = url?.hostname.replace(/\.$/, '') ?? ''
  if (name.length <= 253 && hostNamePattern.test(name)) return name

  throw invalid('a host name without a scheme, port or wildcard, such as s3.example.org')
}

/** Rejects relative paths, because the peer and the command that sets a path have different working directories. */
export function absolutePath(value: unknown): string {
  if (typeof value === 'string' && (value === '' || isAbsolute(value))) return value
  throw invalid('an absolute path')
}

export const loopbackPort = (value: unknown): string =>
  requireLoopback(hostPort('127.0.0.1:5101')(value), 'the API gives full control of the peer')

export function loopbackListener(value: unknown): string {
  const address = listener(5001)(value)
  return address && requireLoopback(address, 'it needs no login; other machines use api.remote')
}

function requireLoopback(address: string, why: string): string {
  const host = address.replace(/:\d+$/, '')
  if (!['127.0.0.1', 'localhost', '[::1]'].includes(host))
    throw invalid(`a loopback address (127.0.0.1, localhost or [::1]): ${why}`)

  return address
}

export const webUrls = (expected: string) => (value: unknown) =>
  textList(value).map((text) => {
    const url = URL.parse(text)
    if (!url || !/^https?:$/.test(url.protocol)) throw invalid(expected)

    const hasExtras = url.username || url.password || url.search || url.hash
    if (hasExtras) throw invalid(expected)

    return url.href.replace(/\/$/, '')
  })

/** Parses base URLs of hubs, and strips a trailing `/routing/v1`. */
export function hubUrls(value: unknown): string[] {
  const urls = webUrls('a list of URLs such as https://hub.example or http://192.168.1.20:8102')(value)
  return urls.map((url) => url.replace(/\/routing\/v1$/, ''))
}

export const flag = (value: unknown): boolean => {
  const word = typeof value === 'object' ? '' : normalizeValue(String(value))
  if (['true', 'on', 'yes', '1', 'enabled'].includes(word)) return true
  if (['false', 'off', 'no', '0', 'disabled'].includes(word)) return false
  throw invalid('true or false')
}

export const countTo = (most: number) => (value: unknown) => {
  const count = typeof value === 'string' && /^\d+$/.test(value) ? Number(value) : value
  if (isIntegerBetween(count, 1, most)) return count
  throw invalid(`a number from 1 to ${most}`)
}

/** A parser for an integer from 0 to `most`. Numbers are used as they are; text with a unit goes through `parse`. */
export const amount = (parse: (text: string) => number, most: number, expected: string) => (value: unknown) => {
  const parsed = typeof value === 'string' ? parseOrExplain(parse, value, expected) : value
  if (isIntegerBetween(parsed, 0, most)) return parsed
  throw invalid(expected)
}

function isIntegerBetween(value: unknown, least: number, most: number): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= least && value <= most
}

/** The `choices` and `parse` fields for a setting whose value is one of a few words. */
export function oneOf<const W extends string>(choices: readonly W[]) {
  const parse = (value: unknown): W => {
    const found = choices.find((choice) => typeof value === 'string' && choice === normalizeValue(value))
    if (found === undefined) throw invalid(choices.map((choice) => `'${choice}'`).join(' or '))
    return found
  }
  return { choices, parse }
}

/** The next multiple of 1 kB above the rate at which receivers treat a sending peer as stalled. */
const transferRateMin = Math.ceil(limits.stallBytes / times.stallMs) * 1_000

/** A limit for block traffic in bytes per second; 0 means no limit. */
export function transferRate(value: unknown): number {
  const expected = `a size per second such as 2MB, at least ${exactSize(transferRateMin)}, or 0 for no limit`
  const rate = amount(parseRate, Number.MAX_SAFE_INTEGER, expected)(value)
  if (rate > 0 && rate < transferRateMin) throw invalid(expected)
  return rate
}

function parseOrExplain(parse: (text: string) => number, text: string, expected: string): number {
  try {
    return parse(text)
  } catch (error) {
    throw invalid(error instanceof CoreError ? `${expected} (${error.message})` : expected)
  }
}

export function invalid(expected: string): Error {
  return new Error(expected)
}

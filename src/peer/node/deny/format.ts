// Parses IPFS's compact denylist format: https://specs.ipfs.tech/compact-denylist-format/
// It also takes what only Kubo's reader does: `+` and `-` for `!`, `/ipld/`, and a path without a root. No I/O.
import { hash } from 'node:crypto'
import { base58btc } from 'multiformats/bases/base58'
import type { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import { textOf } from '../../../base/bytes.ts'
import { percentDecoded, percentEncoded } from '../../../base/name-bytes.ts'
import { encodingOf } from '../../../base/text-file.ts'
import { parseCidInAnyBase } from '../../../core/any-base-cid.ts'
import { digestOf, sha256Code } from '../../../core/block.ts'
import { NodeError } from '../../home/errors.ts'
import { denyLimits } from './limits.ts'
import { anyRoot, rootOfCid, rootOfName } from './roots.ts'

const sha1Code = 0x11

interface HashRule {
  kind: 'hash'
  hashCode: number
  digest: string
}

interface PathRule {
  kind: 'path'
  /** The `key` of a `PathRoot`, or `anyRoot`. */
  root: string
  cid?: CID
  path: string
  /** Kubo reads a plus sign as a space, and the specification does not. Set if that makes a difference. */
  kuboPath?: string
  isPrefix: boolean
}

export type Rule = (HashRule | PathRule) & { isException: boolean }

export interface ListLine {
  number: number
  text: string
  /** Undefined for a line that is not a rule. */
  rule: Rule | undefined
}

/** One rule without its hints. Undefined if it is invalid. */
export function parseRule(text: string): Rule | undefined {
  const isException = /^[!+-]/.test(text)
  const item = isException ? text.slice(1) : text
  // U+FFFD stands for bytes in another encoding.
  if (!item.startsWith('/') || /[\s\p{Cc}\ufffd]/u.test(item)) return undefined

  try {
    const rule = item.startsWith('//') ? parseDoubleHash(item.slice(2)) : parsePath(item)
    return rule && { ...rule, isException }
  } catch {
    // Invalid base 58, multihash or percent-encoding.
    return undefined
  }
}

/** The rule for exactly this path. `root` is `/ipfs/CID` or `/ipns/NAME`. */
export function ruleFor(root: string, names: readonly string[]): string {
  // A name that ends with a star is no prefix.
  return [root, ...names.map((name) => percentEncoded(name).replaceAll('*', '%2A'))].join('/')
}

function parseDoubleHash(text: string): HashRule | undefined {
  if (/^[\da-f]{64}$/i.test(text))
    return { kind: 'hash', hashCode: sha256Code, digest: Buffer.from(text, 'hex').toString('latin1') }
  if (text.length > denyLimits.rootCharactersMax) return undefined

  const { code, digest } = Digest.decode(base58btc.baseDecode(text))
  const canCompute = digest.length > 0 && doubleHashOf(code, '')?.length === digest.length
  return canCompute ? { kind: 'hash', hashCode: code, digest: textOf(digest) } : undefined
}

/** Undefined for an unknown function. SHA-1 is too weak for blocks, but a collision here could only deny more. */
export function doubleHashOf(code: number, text: string): Uint8Array | undefined {
  return code === sha1Code ? hash('sha1', text, 'buffer') : digestOf(code, Buffer.from(text))
}

function parsePath(item: string): PathRule | undefined {
  const isPrefix = item.endsWith('*')
  const [, namespace = '', name = '', ...names] = (isPrefix ? item.slice(0, -1) : item).split('/')
  const ruleAt = (root: string, below: string[]): PathRule => {
    const encoded = below.filter(Boolean).join('/')
    const kuboPath = encoded.includes('+') && { kuboPath: percentDecoded(encoded.replaceAll('+', ' ')) }
    return { kind: 'path', root, path: percentDecoded(encoded), ...kuboPath, isPrefix }
  }
  if (name.length > denyLimits.rootCharactersMax) return undefined

  if (namespace === 'ipns') {
    const root = rootOfName(name)
    return root && ruleAt(root.key, names)
  }

  const cid = parseCidInAnyBase(name)
  if (namespace === 'ipfs' || namespace === 'ipld') return cid && { ...ruleAt(rootOfCid(cid).key, names), cid }

  // A CID or a key shows a mistyped namespace.
  const isMistyped = /^ip[fn]s$/i.test(namespace) || cid !== undefined || parseCidInAnyBase(namespace) !== undefined
  return namespace === '' || isMistyped ? undefined : ruleAt(anyRoot, [namespace, name, ...names])
}

/** Yields the lines of a list that are neither header, comment nor empty, in batches. Throws REQUEST_INVALID. */
export async function* parseList(bytes: AsyncIterable<Uint8Array>): AsyncGenerator<ListLine[]> {
  let linesBefore = 0

  for await (const texts of withBlankHeader(linesIn(bytes))) {
    yield parseLines(texts, linesBefore)
    linesBefore += texts.length
  }
}

function parseLines(texts: readonly string[], linesBefore: number): ListLine[] {
  const lines: ListLine[] = []

  for (const [at, untrimmed] of texts.entries()) {
    const text = untrimmed.trim()
    if (text !== '' && !text.startsWith('#')) lines.push({ number: linesBefore + at + 1, text, rule: ruleIn(text) })
  }
  return lines
}

/** The first lines wait until it is known whether they are a header. They wait unparsed, for the reason at `linesIn`. */
async function* withBlankHeader(batches: AsyncIterable<string[]>): AsyncGenerator<string[]> {
  const waiting: string[][] = []
  let isBeginning = true
  let length = 0

  for await (const texts of batches) {
    for (let at = 0; isBeginning && at < texts.length; at++) {
      const endsHeader = texts[at]!.trim() === '---'
      if (endsHeader) {
        requireHeader(parseLines([...waiting.flat(), ...texts.slice(0, at)], 0))
        for (const earlier of waiting) earlier.fill('')
        texts.fill('', 0, at + 1)
      }

      length += texts[at]!.length + 1
      isBeginning = !endsHeader && length <= denyLimits.headerCharactersMax
    }

    waiting.push(texts)
    if (!isBeginning) yield* waiting.splice(0)
  }

  yield* waiting
}

/** Only hints or a comment may follow a rule. Anything else shows a path whose spaces are not encoded. */
function ruleIn(line: string): Rule | undefined {
  const [item = '', ...hints] = line.replace(/\s#.*/s, '').trimEnd().split(/\s+/)
  return hints.every((hint) => /.[:=]/.test(hint)) ? parseRule(item) : undefined
}

function requireHeader(lines: readonly ListLine[]): void {
  const misplaced = lines.find(({ rule }) => rule !== undefined)
  if (misplaced)
    throw invalidList(`line ${misplaced.number} is a rule, but the '---' below makes it part of the header`)

  for (const { text } of lines) {
    const version = /^version:\s*["']?(\d+)/.exec(text)?.[1]
    if (version !== undefined && version !== '1') throw invalidList(`it has version ${version}, and only 1 is known`)
  }
}

/**
 * A batch has the lines of at most `sliceBytes`. If a hundred rules were alive at once, V8 would allocate all later ones
 * in its old generation, and reading half a million would take 100 MB more.
 */
async function* linesIn(bytes: AsyncIterable<Uint8Array>): AsyncGenerator<string[]> {
  const sliceBytes = 4_096
  let decoder: TextDecoder | undefined
  let rest = ''

  for await (const piece of bytes) {
    decoder ??= new TextDecoder(encodingOf(piece))

    for (let at = 0; at < piece.length; at += sliceBytes) {
      const text = rest + decoder.decode(piece.subarray(at, at + sliceBytes), { stream: true })
      // A carriage return at the end stays in `rest`, because a line feed may follow.
      const lines = text.split(/\r?\n|\r(?!$)/)
      rest = lines.pop()!
      if (rest.length > denyLimits.lineCharactersMax) throw invalidList('it has a line of over 2 MiB')
      yield lines
    }
  }

  yield [rest + (decoder?.decode() ?? '')]
}

export function invalidList(why: string): NodeError {
  return new NodeError('REQUEST_INVALID', `the denylist cannot be used: ${why}`)
}

// Finds the rules that an argument of `deny add` or `deny rm` means. Content is denied by its CID, so that no other
// path leads to it. An IPNS or DNS name is denied itself, whatever it points to.
import type { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { percentEncoded } from '../../../base/name-bytes.ts'
import { advise } from '../../../base/suggestions.ts'
import { resolvePlace } from '../../../content/files/read/resolve.ts'
import { isPrivateBlock } from '../../../core/block.ts'
import { parseCid } from '../../../core/cid.ts'
import { normalizeRef } from '../../../core/input/pasted-ref.ts'
import { quoted } from '../../../core/input/text.ts'
import { limits } from '../../../core/limits.ts'
import type { Reading, Resolved } from '../../ground/reading/reading.ts'
import { NodeError } from '../../home/errors.ts'
import { parseRule } from '../../node/deny/format.ts'
import { isEmptyContent } from '../../node/deny/rules.ts'
import { readNode } from '../../node/deny/survey.ts'

interface ArgumentDeps {
  reading: Pick<Reading, 'resolve' | 'run'>
  /** An open peer does not fetch what it is about to deny. */
  isOpen: boolean
}

export interface Meaning {
  rules: string[]
  note?: string
}

/** An exception, a double hash or a prefix. */
const onlyRule = /^!|^\/\/|^\/ip(fs|ns|ld)\/.*\*$/

/** Throws REQUEST_INVALID, and as resolving a REF does. */
export async function meaningOf(deps: ArgumentDeps, given: string, options: Abortable): Promise<Meaning> {
  if (given.length > limits.refCharactersMax) throw new NodeError('REQUEST_INVALID', `${quoted(given)} is too long`)
  if (onlyRule.test(given)) return { rules: [requireRule(given)] }
  if (given.endsWith('*') && parseCid(given.split('/', 1)[0])) return { rules: [requireRule(`/ipfs/${given}`)] }

  const [, name, below = ''] = /^(?:\/ipns\/|ipns:\/\/)([^/]+)(.*)$/s.exec(normalizeRef(given)) ?? []
  if (name === undefined) return await contentMeant(deps, given, options)

  const names = below.split('/').filter(Boolean)
  const rule = requireRule(ruleFor(`/ipns/${name}`, names))
  if (names.length === 0)
    return { rules: [rule], note: `${given} is a name; what it points to is still served by its CID` }

  try {
    const content = await contentMeant(deps, given, options)
    return { ...content, rules: [rule, ...content.rules] }
  } catch (error) {
    options.signal?.throwIfAborted()
    if (codeOf(error) === 'PATH_NOT_FOUND') throw error
    return { rules: [rule], note: `only the path ${given} is denied, and not its content: ${sentenceOf(error)}` }
  }
}

async function contentMeant(deps: ArgumentDeps, given: string, { signal }: Abortable): Promise<Meaning> {
  const resolved = await deps.reading.resolve(given, { signal, isLasting: true })
  if (resolved.space || isPrivateBlock(resolved.root))
    throw new NodeError(
      'REQUEST_INVALID',
      advise`${quoted(given)} is in a private folder, whose CIDs a rule would reveal; only a link can show it, and '${commands.linkLs()}' lists those`,
    )

  try {
    const { cid, isDirectory } = await targetOf(deps, given, { resolved, signal })
    if (isEmptyContent(cid))
      throw new NodeError('REQUEST_INVALID', `${quoted(given)} is empty, and so has the CID of everything else that is`)

    const note = `${given} is a directory, whose files are still served where other content has them, such as a later version of it; to prevent that, deny the files`
    return { rules: [`/ipfs/${cid}`], ...(isDirectory && { note }) }
  } catch (error) {
    if (!['NOT_FOUND', 'NO_PROVIDERS'].includes(codeOf(error) ?? '')) throw error

    const rule = ruleFor(`/ipfs/${resolved.root}`, resolved.path)
    return { rules: [rule], note: `${given} is not stored here, so its path is denied` }
  }
}

async function targetOf(
  { reading, isOpen }: ArgumentDeps,
  given: string,
  { resolved, signal }: Abortable & { resolved: Resolved },
): Promise<{ cid: CID; isDirectory: boolean }> {
  const offline = isOpen || resolved.path.length === 0

  return await reading.run(given, 'ls', { resolved, offline, signal }, async (content) => {
    const { cid } = await resolvePlace(content, resolved, { signal })
    const node = await readNode(content, cid, { signal })
    return { cid, isDirectory: node?.isDirectory === true }
  })
}

function ruleFor(root: string, names: readonly string[]): string {
  // A name that ends with a star is no prefix.
  return [root, ...names.map((name) => percentEncoded(name).replaceAll('*', '%2A'))].join('/')
}

function requireRule(text: string): string {
  if (parseRule(text)) return text

  const forms = '/ipfs/CID/PATH, /ipns/NAME/PATH or //HASH, where a path may end with * and an exception begins with !'
  throw new NodeError('REQUEST_INVALID', `${quoted(text)} is not a valid rule; the forms are ${forms}`)
}

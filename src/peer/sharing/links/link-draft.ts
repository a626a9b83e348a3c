// Checks the options of a new link, and builds its *draft*: the link with its secret and terms, but without content.
// A REF is the text that says what the link shows, such as a CID or a path in a folder.
import * as commands from '../../../advice/commands.ts'
import type { PeerLinks } from '../../../api/operations.ts'
import type { Clock } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import type { Random } from '../../../base/random.ts'
import { advise } from '../../../base/suggestions.ts'
import { normalizeRef } from '../../../core/input/pasted-ref.ts'
import { limits } from '../../../core/limits.ts'
import { lastName, parseRef, type Ref } from '../../../core/ref.ts'
import { NodeError } from '../../home/errors.ts'
import { hashed, type Link, newSecret, requireTerms } from './link-table.ts'
import { inboxLimits } from './receiving.ts'

export type LinkOptions = NonNullable<Parameters<PeerLinks['create']>[1]>

interface DraftDeps {
  clock: Clock
  random: Random
  activeLinkCount: () => number
}

/** Throws REQUEST_INVALID. */
export async function draftLink(
  { clock, random, activeLinkCount }: DraftDeps,
  ref: string,
  { password, name, asItIsNow = false, version, upload, maxSize, ...options }: LinkOptions,
): Promise<Link> {
  const madeMs = Math.floor(clock.nowMs())
  const defaultExpiresMs = upload ? madeMs + inboxLimits.defaultMs : undefined
  const { expiresMs = defaultExpiresMs } = options

  const isFixed = asItIsNow || version !== undefined
  const isFixedUpload = upload && isFixed
  const isLimitedDownload = !upload && maxSize !== undefined
  if (isFixedUpload || isLimitedDownload)
    throw new NodeError(
      'REQUEST_INVALID',
      'only an upload link has a size limit, and only a download link can be fixed to the current content',
    )
  requireTerms({ expiresMs, password }, madeMs)
  if ([ref, name ?? ''].some((text) => text.length > limits.refCharactersMax))
    throw new NodeError('REQUEST_INVALID', `a REF or a name can have at most ${limits.refCharactersMax} characters`)
  if (activeLinkCount() >= limits.linksMax)
    throw new NodeError(
      'REQUEST_INVALID',
      advise`there are ${limits.linksMax} links already; remove some with '${commands.linkRm()}'`,
    )

  const follows = !upload && !isFixed && !parseCidRef(ref)
  return {
    secret: newSecret(random),
    ref,
    name: name ?? defaultNameOf(ref),
    isFolder: true,
    shown: undefined,
    follows,
    madeMs,
    expiresMs,
    hidden: options.hidden || undefined,
    ticketHidden: follows && options.ticket && !options.hidden ? 'next' : undefined,
    isMovedToHidden: undefined,
    inbox: undefined,
    source: undefined,
    item: undefined,
    wasGone: undefined,
    hasNameEnded: undefined,
    web: undefined,
    ticket: undefined,
    password: password === undefined ? undefined : await hashed(password, random),
  }
}

function defaultNameOf(ref: string): string {
  const isBareCid = parseCidRef(ref)?.path.length === 0
  return isBareCid ? '' : lastName(ref)
}

/** Parses a REF that contains a CID. Undefined for a REF that needs a lookup, such as a name. */
function parseCidRef(ref: string): Ref | undefined {
  try {
    return parseRef(normalizeRef(ref))
  } catch (error) {
    if (codeOf(error) === 'REF_INVALID') return undefined
    throw error
  }
}

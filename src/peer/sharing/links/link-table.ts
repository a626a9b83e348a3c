// Stores this machine's links, so that they survive a restart. The secret in a URL is stored in plain text: anyone who
// can read this disk can read the linked content anyway, and users want to see a URL again. Passwords, which people
// reuse elsewhere, are stored as salted scrypt hashes.

import { createHash, scrypt, timingSafeEqual } from 'node:crypto'
import { base32 } from 'multiformats/bases/base32'
import { reaches } from '../../../api/links.ts'
import { sameBytes } from '../../../base/bytes.ts'
import type { Random } from '../../../base/random.ts'
import { storeId } from '../../../content/records/encoding.ts'
import { recordLimits } from '../../../content/records/limits.ts'
import { limits } from '../../../core/limits.ts'
import type { PreparedRows, TransactionalTable } from '../../../core/ports.ts'
import {
  cid,
  count,
  exactBytes,
  flag,
  list,
  map,
  maybe,
  message,
  type TypeOf,
  text,
  word,
} from '../../../core/shapes.ts'
import { lastDateMs } from '../../../core/units.ts'
import { itemMark } from '../../../folders/map/item-marks.ts'
import { NodeError } from '../../home/errors.ts'

const hashBytes = 32
const saltBytes = 16
const secretBytes = 16

const password = map('password', { salt: exactBytes('salt', saltBytes), hash: exactBytes('hash', hashBytes) })
type Password = TypeOf<typeof password>

/** The interrupted uploads that one link keeps. A sender has one at a time, and eight can send at once. */
export const partialsMax = 16

/** The beginning of a file whose upload has not finished (partial-uploads.ts). */
const partialFile = map('partial file', {
  id: text('ID', limits.refCharactersMax),
  cid: cid('CID'),
  sizeBytes: count('size'),
})
export type PartialFile = TypeOf<typeof partialFile>

/** The destination of an upload link, its size limit, and how much it has received. */
const inbox = map('inbox', {
  folder: text('folder', limits.refCharactersMax),
  /** Identifies the folder even if another folder takes its name. */
  folderId: text('folder ID', limits.refCharactersMax),
  directory: text('directory', limits.refCharactersMax),
  maxBytes: count('size'),
  bytes: count('size'),
  files: count('number of files'),
  directories: maybe(count('number of directories')),
  partials: maybe(list('list of partial files', partialFile, partialsMax)),
})
export type Inbox = TypeOf<typeof inbox>

/** Identifies the name that a link is for among others that are spelled alike (name-binding.ts). */
const nameLife = map('life of a name', {
  /** The writes that were current when the link was made. */
  dots: list('list of dots', map('dot', { store: storeId, count: count('count') }), recordLimits.storesMax),
  /** How often, and when last, the name had been removed by then. */
  removals: count('number of removals'),
  removedMs: count('time'),
  /** The name's version at the last lookup, and the time of that to within a day. */
  version: text('version', recordLimits.bodyBytesMax),
  checkedMs: count('time'),
})
export type NameLife = TypeOf<typeof nameLife>

/** The folder or name that a link follows. */
const source = map('source', {
  /** The start of the link's REF, in NFC. */
  name: text('name', limits.refCharactersMax),
  /** Undefined if the link follows a name. */
  folderIds: maybe(list('list of IDs', text('folder ID', limits.refCharactersMax), limits.recordSiblingsHeldMax)),
  /** Only for a name. A link from before potluck 0.9.0 gets it when it is next resolved. */
  life: maybe(nameLife),
  /** The name still has a value that this machine gave it before the link was made. Only that may be private content. */
  isOwnValue: maybe(flag),
})
export type Source = TypeOf<typeof source>

const link = map('link', {
  /** The random part of the URL. */
  secret: text('secret', limits.refCharactersMax),
  /** What the user has linked: a CID, a name, or a path in a folder. The docs call this a REF. It follows renames. */
  ref: text('REF', limits.refCharactersMax),
  name: text('name', limits.refCharactersMax),
  isFolder: flag,
  /**
   * The CID that the REF last resolved to. This machine keeps its content. Undefined for an upload link, and for a link
   * that a release before 0.4.0 did not finish creating.
   */
  shown: maybe(cid('CID')),
  /** True if the link serves the REF's current content instead of a fixed CID. */
  follows: flag,
  madeMs: count('time'),
  expiresMs: maybe(count('time')),
  password: maybe(password),
  /** Browsers also get the hidden names. `shown` may have them either way, and a ticket gives all of it. */
  hidden: maybe(flag),
  /**
   * Which hidden names `shown` may have, if the link follows its REF with a ticket and without `hidden` (ticket-filter.ts):
   * those that its next lookup finds, those that it has now, or those that have been noted.
   */
  ticketHidden: maybe(word<'next' | 'shown' | 'noted'>('state', ['next', 'shown', 'noted'])),
  /** The item has moved from a visible path to a hidden one. A ticket follows it there, but browsers need `hidden`. */
  isMovedToHidden: maybe(flag),
  /** Set only for an upload link, which serves no content. */
  inbox: maybe(inbox),
  /** A link from before potluck 0.6.0 gets this when it is next resolved. */
  source: maybe(source),
  /** Goes with the path in `ref` or `inbox`. A link from before potluck 0.7.0 gets it when it is next resolved. */
  item: maybe(itemMark),
  /** The last conclusive lookup found nothing, so `shown` is not served when a later one fails. */
  wasGone: maybe(flag),
  /** The name that the link was made for has been removed. Unlike a folder or a file, it cannot be restored. */
  hasNameEnded: maybe(flag),
  /** Set only for a link that is served through a hub (a reachable peer): its base URL there, and who can reach it. */
  web: maybe(map('address', { url: text('URL', limits.refCharactersMax), opens: word('reach', reaches) })),
  /** Set only for a link that another person's potluck may open directly, with this ticket. */
  ticket: maybe(
    map('ticket', {
      text: text('ticket', limits.inviteMessageCharactersMax),
      opens: word('reach', reaches),
      note: text('note', limits.refCharactersMax),
    }),
  ),
})
export type Link = TypeOf<typeof link>

const links = message(link, {
  refuse: (what) => new NodeError('HOME_INVALID', `the home directory has ${what} among its links`),
})

/**
 * Releases before 0.7.0 stored a link that follows the folder `photos` as it was typed, also as `./photos`. Those before
 * 0.9.0 did not note the hidden files of a ticket.
 */
function decodeLink(bytes: Uint8Array): Link {
  const stored = links.decode(bytes)
  if (!stored.follows) return stored

  const ticketHidden = stored.ticketHidden ?? (stored.ticket && !stored.hidden ? 'next' : undefined)
  return { ...stored, ref: stored.ref.replace(/^(\.\/)+/, ''), ticketHidden }
}

export function isSameLink(a: Link, b: Link): boolean {
  return sameBytes(links.encode(a), links.encode(b))
}

/** The table of links, keyed by the hash of the secret so that lookup time reveals nothing about a secret. */
export class LinkTable {
  readonly #table: TransactionalTable

  constructor(table: TransactionalTable) {
    this.#table = table
  }

  get(secret: string): Link | undefined {
    const bytes = this.#table.get(keyOf(secret))
    return bytes && decodeLink(bytes)
  }

  /** The oldest first. */
  all(): Link[] {
    return Array.from(this.#table.range({}), ([, bytes]) => decodeLink(bytes)).sort((a, b) => a.madeMs - b.madeMs)
  }

  async put(link: Link): Promise<void> {
    await this.#table.write([{ put: keyOf(link.secret), value: links.encode(link) }])
  }

  /** Prepares the write of a link, for a transaction of the caller. `removal` does the same for deleting it. */
  storing(link: Link): PreparedRows {
    return this.#table.prepare([{ put: keyOf(link.secret), value: links.encode(link) }])
  }

  removal({ secret }: Pick<Link, 'secret'>): PreparedRows {
    return this.#table.prepare([{ delete: keyOf(secret) }])
  }
}

/** It is written in base32, because some programs cut punctuation off the end of a URL. */
export function newSecret(random: Random): string {
  return base32.baseEncode(random.bytes(secretBytes))
}

/** Throws REQUEST_INVALID. */
export function requireTerms(
  { expiresMs, password }: { expiresMs?: number | undefined; password?: string | undefined },
  nowMs: number,
): void {
  if (expiresMs !== undefined && !(expiresMs > nowMs && expiresMs <= lastDateMs))
    throw new NodeError('REQUEST_INVALID', 'the expiry of a link must be in the future, and before the year 275760')
  if (password === '') throw new NodeError('REQUEST_INVALID', 'a password must have at least one character')
}

export function keyOf(secret: string): string {
  return createHash('sha256').update(secret).digest('hex')
}

/** The scrypt parameters: each password guess costs 32 MiB and about 100 ms. */
const cost = { N: 2 ** 15, r: 8, p: 1, maxmem: 64 * 1024 * 1024 }

function scryptHash(text: string, salt: Uint8Array): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    scrypt(text.normalize(), salt, hashBytes, cost, (error, hash) => {
      if (error) reject(error)
      else resolve(new Uint8Array(hash))
    })
  })
}

export async function hashed(text: string, random: Random): Promise<Password> {
  const salt = random.bytes(saltBytes)
  return { salt, hash: await scryptHash(text, salt) }
}

export async function isPassword(text: string, { salt, hash }: Password): Promise<boolean> {
  return timingSafeEqual(await scryptHash(text, salt), hash)
}

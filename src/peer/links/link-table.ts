// The links of this machine as they lie on its disk, so that they survive a restart. The secret in a URL is kept as it is: whoever reads
// this disk reads all that links show anyway, and people want to see a URL again. Passwords, which people use in several places, are
// kept as hashes that take long to guess from.
import { createHash, scrypt, timingSafeEqual } from 'node:crypto'
import type { Random } from '../../base/random.ts'
import { limits } from '../../core/limits.ts'
import type { PreparedRows, TransactionalTable } from '../../core/ports.ts'
import { cid, count, exactBytes, flag, map, maybe, message, type TypeOf, text } from '../../core/shapes.ts'
import { NodeError } from '../home/errors.ts'

const hashBytes = 32
const saltBytes = 16

const password = map('password', { salt: exactBytes('salt', saltBytes), hash: exactBytes('hash', hashBytes) })
type Password = TypeOf<typeof password>

/** Where the files go that are sent to a link, and how many have come. */
const inbox = map('inbox', {
  folder: text('folder', limits.refCharactersMax),
  /** Another folder may get the name. */
  folderId: text('folder ID', limits.refCharactersMax),
  directory: text('directory', limits.refCharactersMax),
  maxBytes: count('size'),
  bytes: count('size'),
  files: count('number of files'),
})
export type Inbox = TypeOf<typeof inbox>

const link = map('link', {
  /** What makes its URL impossible to guess. */
  secret: text('secret', limits.refCharactersMax),
  ref: text('REF', limits.refCharactersMax),
  name: text('name', limits.refCharactersMax),
  isFolder: flag,
  /** What it showed when that was last looked up, which this machine keeps; undefined for an inbox, and for a link that a release before 0.4.0 did not finish. */
  shown: maybe(cid('CID')),
  /** Shows what the REF means at any time. */
  follows: flag,
  madeMs: count('time'),
  expiresMs: maybe(count('time')),
  password: maybe(password),
  /** Only of a link that receives files. It shows nothing. */
  inbox: maybe(inbox),
})
export type Link = TypeOf<typeof link>

const links = message(link, { refuse: (what) => new NodeError('HOME_INVALID', `the home has ${what} among its links`) })

/** Links by the hash of their secret: looking one up takes no longer for a guess that is nearly right. */
export class KeptLinks {
  readonly #table: TransactionalTable

  constructor(table: TransactionalTable) {
    this.#table = table
  }

  get(secret: string): Link | undefined {
    const bytes = this.#table.get(keyOf(secret))
    return bytes && links.decode(bytes)
  }

  /** The oldest first. */
  all(): Link[] {
    return Array.from(this.#table.range({}), ([, bytes]) => links.decode(bytes)).sort((a, b) => a.madeMs - b.madeMs)
  }

  async put(link: Link): Promise<void> {
    await this.#table.write([{ put: keyOf(link.secret), value: links.encode(link) }])
  }

  storing(link: Link): PreparedRows {
    return this.#table.prepare([{ put: keyOf(link.secret), value: links.encode(link) }])
  }

  removal({ secret }: Pick<Link, 'secret'>): PreparedRows {
    return this.#table.prepare([{ delete: keyOf(secret) }])
  }
}

export function keyOf(secret: string): string {
  return createHash('sha256').update(secret).digest('hex')
}

/** 32 MiB and some 100 ms for each guess. */
const cost = { N: 2 ** 15, r: 8, p: 1, maxmem: 64 * 1024 * 1024 }

function stretched(text: string, salt: Uint8Array): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    scrypt(text.normalize(), salt, hashBytes, cost, (error, hash) => {
      if (error) reject(error)
      else resolve(new Uint8Array(hash))
    })
  })
}

export async function hashed(text: string, random: Random): Promise<Password> {
  const salt = random.bytes(saltBytes)
  return { salt, hash: await stretched(text, salt) }
}

export async function isPassword(text: string, { salt, hash }: Password): Promise<boolean> {
  return timingSafeEqual(await stretched(text, salt), hash)
}

// The signed statements of which the ledger consists: the history of roles, readers of private folders and folder keys.
// Each names as its parents the newest statements that its author knew. Together they form a hash graph, in which a
// missing ancestor is noticed. docs/internals/formats.md describes the encoding.
import { sameBytes } from '../../base/bytes.ts'
import { CoreError, sha256 } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { Signer } from '../../core/ports.ts'
import { roles } from '../../core/rights.ts'
import { bytes, count, list, message, peerId, row, rows, type TypeOf, text, tuple, word } from '../../core/shapes.ts'
import { ledgerLimits } from './limits.ts'

/** A machine that has `left` can be admitted again; one that is `forgotten` cannot. */
const standings = [...roles, 'left', 'forgotten'] as const
export type Standing = (typeof standings)[number]

/**
 * A machine's access to a private folder. `lost` means that the machine was forgotten before the cluster had roles. It
 * gets no more keys, and its earlier writes stay valid.
 */
const levels = ['write', 'read', 'none', 'lost'] as const
export type Level = (typeof levels)[number]

const idCharacters = 32
export const statementId = text('ID', idCharacters)
const folder = text('folder', limits.folderWriterCharactersMax)
const keyId = text('key ID', idCharacters)
const peers = list('list of members', peerId, limits.membersMax + limits.forgottenMax)
const envelope = row('envelope', { to: peerId, sealed: bytes('envelope', ledgerLimits.statementBytesMax) })

const content = rows('statement', 'kind', {
  /** The first use of roles. The present members become admins, the author first. */
  found: { admins: peers, former: peers },
  role: { peer: peerId, standing: word('role', standings) },
  /** A new private folder. Its ID is derived from this statement's ID, and its name is encrypted with its first key. */
  share: { name: bytes('name', 2 * limits.recordKeyBytesMax) },
  access: { folder, peer: peerId, level: word('access', levels) },
  /** Distributes folder keys. Each envelope has all keys in `ids`, encrypted for one recipient. */
  keys: {
    folder,
    ids: list('list of keys', keyId, ledgerLimits.keysMax),
    envelopes: list('list of envelopes', envelope, ledgerLimits.envelopesMax),
  },
  /** The public half of the author's recovery key for a folder. */
  recovery: { folder, key: peerId },
  /** The public half of a recovery key for all folders that the author reads. `confirm` and `revoke` refer to it. */
  kit: { key: peerId },
  confirm: { kit: statementId },
  revoke: { kit: statementId },
})
export type Content = TypeOf<typeof content>

export const invalid = (what: string): CoreError =>
  new CoreError('ROLE_REFUSED', `a statement about rights has ${what}; it was dropped`)
const bounds = { bytesMax: ledgerLimits.statementBytesMax, refuse: invalid }

const body = row('statement', {
  author: peerId,
  parents: list('list of parents', statementId, ledgerLimits.statementsMax),
  /** The time of signing, by the author's clock. It is never used to resolve conflicts. */
  atMs: count('time'),
  content,
})
const bodies = message(body, bounds)
const signed = message(
  tuple<readonly [Uint8Array, Uint8Array]>('form', bytes('body', bounds.bytesMax), bytes('signature', 64)),
  bounds,
)

export type Statement = TypeOf<typeof body> & { readonly id: string; readonly bytes: Uint8Array }

const domain = new TextEncoder().encode('potluck ledger 1\n')

export function signStatement(signer: Signer, fields: Omit<TypeOf<typeof body>, 'author'>): Statement {
  const encoded = bodies.encode({ ...fields, author: signer.self })
  return decodeStatement(signed.encode([encoded, signer.sign(Buffer.concat([domain, encoded]))]))
}

/** Checks the form, and not the signature. Throws ROLE_REFUSED. */
export function decodeStatement(encodedStatement: Uint8Array): Statement {
  const bytes = new Uint8Array(encodedStatement)
  const [encoded] = signed.decode(bytes)
  const fields = bodies.decode(encoded)

  // Require the canonical encoding, so that the same statement cannot have several IDs.
  if (!sameBytes(bodies.encode(fields), encoded)) throw invalid('a bad form')

  const id = Buffer.from(sha256(encoded)).toString('base64url').slice(0, idCharacters)
  return { ...fields, bytes, id }
}

export function isSigned(signer: Pick<Signer, 'verify'>, { author, bytes }: Statement): boolean {
  const [encoded, signature] = signed.decode(bytes)
  return signer.verify(author, Buffer.concat([domain, encoded]), signature)
}

const privatePrefix = 'private-'

export function folderIdOf({ id }: Pick<Statement, 'id'>): string {
  return privatePrefix + id
}

export function isPrivateId(text: string): boolean {
  return text.startsWith(privatePrefix) && text.length === privatePrefix.length + idCharacters
}

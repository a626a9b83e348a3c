// The wire and storage format of a rotation of the cluster secret: its body and its author's signature. Once roles are
// in use, the author also signs a form for storage machines, which has the network key in place of the secret. That
// form can be derived from the full one, so the full message adds only the storage form's signature.
import { sha256 } from '../../../core/block.ts'
import type { Signer } from '../../../core/ports.ts'
import { bytes, count, exactBytes, map, maybe, message, peerId } from '../../../core/shapes.ts'
import { NetError } from '../errors.ts'
import { deriveKeys } from './keys.ts'
import { peers, secretShape, withoutNulls } from './secret-shapes.ts'
import type { Rotation, Secrets } from './secrets.ts'

const refuse = (what: string) => new NetError('ROTATION_REFUSED', `another member sent a new secret with ${what}`)

const bodyMessage = message<Rotation>(
  withoutNulls(
    map('body', {
      by: peerId,
      generation: count('generation'),
      secret: secretShape,
      members: peers('list of members'),
      excluded: peers('list of excluded members'),
      startedMs: count('time'),
      // `ticketsSince` is about role invites. It is sent and stored, so it keeps the word of earlier releases.
      roles: maybe(map('roles', { storage: peers('list of storage machines'), ticketsSince: count('generation') })),
      secretHash: maybe(exactBytes('hash', 32)),
    }),
  ),
  { refuse },
)
const anyBytes = (what: string) => bytes(what, Number.POSITIVE_INFINITY)
const signedMessage = message(
  withoutNulls(
    map('form', {
      body: anyBytes('body'),
      signature: anyBytes('signature'),
      storageSignature: maybe(anyBytes('signature')),
    }),
  ),
  { refuse },
)

// A domain separator, so that no other message signed by a peer can be mistaken for a rotation.
const purpose = new TextEncoder().encode('potluck rotation 1\n')
const toSign = (body: Uint8Array): Uint8Array => Buffer.concat([purpose, body])

export function signRotation(signer: Signer, rotation: Rotation): Uint8Array {
  const body = bodyMessage.encode(rotation)
  const storageSignature = rotation.roles && signer.sign(toSign(storageBodyOf(rotation)))
  return signedMessage.encode({ body, signature: signer.sign(toSign(body)), storageSignature })
}

/** Reads a rotation that another peer sent. Throws ROTATION_REFUSED unless the member that made it has signed it. */
export function openRotation(signer: Signer, signed: Uint8Array): Rotation {
  const { body, signature, storageSignature = new Uint8Array(0) } = signedMessage.decode(signed)
  const rotation = bodyMessage.decode(body)

  const hasTwoForms = rotation.roles && !rotation.secretHash
  const isSigned =
    signer.verify(rotation.by, toSign(body), signature) &&
    (!hasTwoForms || signer.verify(rotation.by, toSign(storageBodyOf(rotation)), storageSignature))
  if (!isSigned) throw new NetError('ROTATION_REFUSED', 'this new secret is not signed by the member who made it')

  return rotation
}

/** Decodes a rotation without verifying its signature, which was done on receipt. Undefined if it is malformed. */
export function decodeRotation(signed: Uint8Array): Rotation | undefined {
  try {
    return bodyMessage.decode(signedMessage.decode(signed).body)
  } catch {
    return undefined
  }
}

/** The rotation that brought the current key, if one did. */
export function rotationOf({ rotation }: Secrets): Rotation | undefined {
  return rotation && decodeRotation(rotation)
}

/** Converts a verified rotation to the form for storage machines. Undefined if it was made before roles were in use. */
export function storageFormOf(signed: Uint8Array): Uint8Array | undefined {
  const { body, storageSignature: signature } = signedMessage.decode(signed)
  const rotation = bodyMessage.decode(body)
  if (rotation.secretHash) return signed
  if (!signature) return undefined

  return signedMessage.encode({ body: storageBodyOf(rotation), signature, storageSignature: undefined })
}

function storageBodyOf(rotation: Rotation): Uint8Array {
  const { secret } = rotation
  return bodyMessage.encode({ ...rotation, secret: deriveKeys(secret).networkKey, secretHash: sha256(secret) })
}

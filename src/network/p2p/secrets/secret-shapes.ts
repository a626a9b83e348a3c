// How secrets are encoded: the shapes that messages and the file `cluster.key` share, and the layout of that file.
// A shape packs a value for dag-cbor, and validates it when it is read.
import { limits } from '../../../core/limits.ts'
import {
  bytes,
  count,
  exactBytes,
  flag,
  list,
  map,
  maybe,
  message,
  nullable,
  peerId,
  type Shape,
  word,
} from '../../../core/shapes.ts'
import { NetError } from '../errors.ts'
import { secretBytes } from './keys.ts'

export const secretShape = exactBytes('secret', secretBytes)
export const peers = (what: string) => list(what, peerId, limits.membersMax)

/** Omits a map's null and undefined fields, so that it is encoded as in potluck versions that lack those fields. */
export function withoutNulls<T extends object>(shape: Shape<T>): Shape<Optional<T>> {
  const withoutEmptyFields = (map: unknown) =>
    Object.fromEntries(Object.entries(map as object).filter(([, value]) => value !== null && value !== undefined))

  return {
    pack: (value) => withoutEmptyFields(shape.pack(value as T)),
    read: (packed, refuse) => withoutEmptyFields(shape.read(packed, refuse)) as Optional<T>,
  }
}

/**
 * Makes the fields optional that can be undefined: `{ a: string | undefined }` becomes `{ a?: string | undefined }`.
 */
type Optional<T> = Partial<T> & { [K in keyof T as undefined extends T[K] ? never : K]: T[K] }

/** Members and hubs. A peer can know more hubs than it dials, so their number has no tighter limit. */
export const awaitedPeers = list('list of awaited peers', peerId, 2 * limits.membersMax)

export const previousSecrets = list(
  'list of previous secrets',
  withoutNulls(
    map('previous secret', {
      secret: secretShape,
      untilMs: count('time'),
      members: peers('list of members'),
      bootstrap: flag,
      kind: maybe(word('kind', ['storage'])),
      storage: maybe(peers('list of storage machines')),
      awaited: maybe(awaitedPeers),
    }),
  ),
  limits.secretsKeptMax,
)

export const storedSecrets = message(
  map('form', {
    kind: word('kind', ['member', 'hub', 'storage']),
    bytes: secretShape,
    generation: count('generation'),
    rotation: nullable(bytes('rotation', Number.POSITIVE_INFINITY)),
    previous: previousSecrets,
  }),
  { refuse: damaged },
)

export function damaged(): NetError {
  return new NetError(
    'SECRET_INVALID',
    "the cluster's key is damaged: restore 'cluster.key' from a backup, or join again with an invite",
  )
}

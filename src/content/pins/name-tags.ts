// The tags of the pin requests by which names keep their content. Each write of a name makes a request of its own. Its
// tag is `@`, and then hashes of the name and of the version that the write expects, and a random part. Pure.
import type { Random } from '../../base/random.ts'
import { sha256Text } from '../../core/block.ts'
import { isRemoved, isTrash, type Pin, tagOf } from './pin.ts'

const marker = '@'
const followMarker = `${marker}+`

/** With the name, the label of a pin that a name has made first. */
export const nameLabelPrefix = 'name '

function hashOf(text: string, length: number): string {
  return Buffer.from(sha256Text(text, 'hex'), 'hex').toString('base64url').slice(0, length)
}

function prefixOfName(name: string): string {
  return marker + hashOf(name, 6)
}

function prefixOfVersion(name: string, version: string): string {
  return prefixOfName(name) + hashOf(version, 4)
}

/** It has 16 characters, the most that a request's ID has room for. */
export function newNameTag(name: string, version: string, random: Random): string {
  const unique = Buffer.from(random.bytes(4)).toString('base64url')
  return prefixOfVersion(name, version) + unique.slice(0, 5)
}

/** The tag of the requests of a followed IPNS name. No hash of a name begins with `+`. */
export function followTagOf(followId: string): string {
  return followMarker + hashOf(followId, 12)
}

/** True if only followed names want this pin or, in the trash, have wanted it. A stranger has then chosen its content. */
export function isOnlyFollowed(pin: Pick<Pin, 'pinRequests'>): boolean {
  const requests = isTrash(pin) ? pin.pinRequests : pin.pinRequests.filter((request) => !isRemoved(request))
  return requests.length > 0 && requests.every(({ id }) => id.startsWith(followMarker))
}

/** The tag of a request whose expiry came together with this name, and so does not wait for it. */
export function expiryTagOf(name: string): string {
  return `=${hashOf(name.normalize('NFC'), 8)}`
}

/** True for the tag, or the ID, of a request that a name has made. */
export function isOfAnyName(tagOrId: string | undefined): boolean {
  return tagOrId?.startsWith(marker) === true
}

/** The tags of those requests that this name has made. */
export function tagsOfName(ids: readonly string[], name: string): string[] {
  const prefix = prefixOfName(name)
  const ownIds = ids.filter((id) => id.startsWith(prefix))
  return [...new Set(ownIds.map((id) => tagOf({ id })!))]
}

/** What a strict read has shown. It must have begun after the tags were read, or it could miss a write's success. */
export interface NameState {
  name: string
  version: string
  /** The name points to the content that has these tags. */
  isNamed: boolean
  /** The tag of the write that made this version, if that is known. */
  winner?: string | undefined
}

/**
 * The tags whose writes have been replaced, or can no longer succeed. A write that expects the present version still
 * can. While the name points to the content, any of the tags may be the one that keeps it, unless the winner is known.
 */
export function obsoleteTags(tags: readonly string[], { name, version, isNamed, winner }: NameState): string[] {
  const isWinnerKnown = winner !== undefined && tags.includes(winner)
  if (isNamed && !isWinnerKnown) return []

  const pendingPrefix = prefixOfVersion(name, version)
  return tags.filter((tag) => tag !== winner && !tag.startsWith(pendingPrefix))
}

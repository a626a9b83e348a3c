// The record keys of groups: `group/SET/NAME`. A set is all the groups of one folder or one large pin.
export const groupPrefix = 'group/'
/**
 * The prefix of the set IDs of large pins. A folder's set uses the folder's ID, which has no dot and cannot collide.
 */
export const pinSetPrefix = 'pin.'

export const prefixOfSet = (set: string): string => `${groupPrefix}${set}/`
export const isGroupKey = (key: string): boolean => key.startsWith(groupPrefix)
export const setOfKey = (key: string): string => key.slice(groupPrefix.length, key.lastIndexOf('/'))

export const isOfPin = (key: string): boolean => key.startsWith(groupPrefix + pinSetPrefix)

export function keysOfSet({ id, groups }: { id: string; groups: number }): string[] {
  return Array.from({ length: groups }, (_, at) => prefixOfSet(id) + at)
}

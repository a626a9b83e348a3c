// Copies the changes that an application passes to `dir.edit`, and checks their types. The operation checks the rest.
import { CID } from 'multiformats/cid'
import type { RequestedChange } from '../../api/dir.ts'
import { isObject } from '../../peer/http-client/check.ts'
import { contentFrom } from './bytes.ts'
import { wrongArgument } from './errors.ts'

/** Throws REQUEST_INVALID. */
export function changesFrom(value: unknown, what: string, signal: AbortSignal): RequestedChange[] {
  if (!Array.isArray(value)) throw wrongArgument(what, 'an array', value)

  return Array.from(value, (change, index) => changeFrom(change, `${what}[${index}]`, signal))
}

function changeFrom(change: unknown, what: string, signal: AbortSignal): RequestedChange {
  if (!isObject(change)) throw wrongArgument(what, 'an object', change)

  const given = Object.entries(change).filter(([, value]) => value !== undefined)
  const copies = given.map(([name, value]) => {
    if (name === 'content') return [name, contentFrom(value, `${what}.content`, signal)]
    if (typeof value === 'string') return [name, value]
    if (name !== 'target') throw wrongArgument(`${what}.${name}`, 'a string', value)

    const cid = isObject(value) && CID.asCID(value)
    if (!cid) throw wrongArgument(`${what}.target`, 'a string or a CID object', value)
    return [name, cid.toString()]
  })

  return Object.fromEntries(copies)
}

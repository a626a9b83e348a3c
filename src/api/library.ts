// The library methods that the HTTP API lacks, or offers with different argument or result types. They are declared
// like the other operations, so their arguments are checked and tested in the same way, but they have no route. Their
// types are in src/interfaces/library/types.ts.
import { contentOperations, pinning } from './content.ts'
import { dagOperations } from './dag.ts'
import { dirOperations } from './dir.ts'
import { type Gives, type Operation, operation, positional } from './operation.ts'
import { operations } from './operations.ts'
import { cidText, type Fields, flag, optional, type Schema, text } from './schema.ts'

/** Argument types that a JSON schema cannot describe. A `value` is passed on unchecked; the method validates it. */
export type Kind = 'bytes' | 'block' | 'cid' | 'iterable' | 'entries' | 'changes' | 'value' | 'values'

const kind = (name: Kind): Schema => ({ 'x-kind': name })

/** Declares a method that has no HTTP route. `fields` are its positional arguments. */
function method(gives: Gives, fields: Fields, options: Fields = {}): Operation {
  return operation({ path: '', summary: '', allows: 'write', gives, positional: positional(fields), options })
}

const { profile, pin, onlyHash } = contentOperations.add.options
export const addAllOptions = { ...pinning, profile, pin, onlyHash }

const cid = kind('cid')
const offline = optional(flag())
const discover = optional(flag())

export const libraryOperations = {
  ...operations,
  // In the library, the value of a setting may also be a number, a boolean or an array.
  config: method('one', { key: optional(text()), value: optional(kind('value')) }, operations.config.options),
  addAll: method('one', { entries: kind('entries') }, addAllOptions),
  dag: {
    put: method('one', { value: kind('value') }, dagOperations.put.options),
    putAll: method('one', { values: kind('values') }, dagOperations.putAll.options),
    get: method('one', { ref: cidText() }),
  },
  dir: {
    ...dirOperations,
    edit: method('one', { ref: cidText(), changes: kind('changes') }, dirOperations.edit.options),
  },
  blockstore: {
    has: method('one', { cid }),
    put: method('one', { cid, bytes: kind('block') }),
    get: method('bytes', { cid }, { offline }),
    delete: method('one', { cid }),
    putMany: method('many', { pairs: kind('iterable') }),
    getMany: method('many', { cids: kind('iterable') }, { offline }),
    deleteMany: method('many', { cids: kind('iterable') }),
    getAll: method('many', {}),
  },
  topics: {
    publish: method('one', { topic: text(), data: kind('bytes') }, { discover }),
    subscribe: method('watch', { topic: text() }, { discover }),
    subscribers: method('one', { topic: text() }),
    watchSubscribers: method('watch', { topic: text() }),
  },
  protocols: {
    dial: method('one', { peerId: text(), id: text() }),
  },
}

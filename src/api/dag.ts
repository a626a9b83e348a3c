// Operations on structured values that can link to other content. They are stored as DAG-CBOR and sent as DAG-JSON, in
// which a link is `{ "/": CID }`. The library takes and returns JavaScript values instead (library.ts).
import { byRef, copiesReport, pinning } from './content.ts'
import { type OptionsOf, operation, positional } from './operation.ts'
import { bytes, flag, object, optional, type TypeOf, text } from './schema.ts'

const stored = object({ cid: text(), ...copiesReport })
export type DagStored = TypeOf<typeof stored>

export const dagOperations = {
  put: operation({
    path: 'dag/put',
    summary: 'Store a value as DAG-CBOR, and pin it with everything that it links to',
    allows: 'write',
    positional: positional<[json: AsyncIterable<Uint8Array>]>({ json: bytes('the value as DAG-JSON') }),
    body: 'json',
    options: {
      ...pinning,
      pin: optional(flag('false stores only the one block, without copies, and fetches nothing; default: true')),
    },
    result: stored,
  }),
  get: operation({
    path: 'dag/get',
    summary: 'Read a DAG node, or a value inside one, as DAG-JSON',
    allows: 'read',
    positional: byRef,
    gives: 'bytes',
  }),
}

export type DagPutOptions = OptionsOf<typeof dagOperations.put>

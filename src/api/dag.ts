// Operations on structured values that can link to other content. They are stored as DAG-CBOR and sent as DAG-JSON, in
// which a link is `{ "/": CID }`. The library takes and returns JavaScript values instead (library.ts).
import { byRef, copiesReport, pinning } from './content.ts'
import { naming, namingReport } from './names.ts'
import { type OptionsOf, operation, positional } from './operation.ts'
import { bytes, flag, list, object, optional, type TypeOf, text } from './schema.ts'

const stored = object({ cid: text(), ...copiesReport, ...namingReport })
export type DagStored = TypeOf<typeof stored>

const storedAll = object({
  cid: text('the root that links to all values, and is pinned'),
  cids: list(text(), 'the CID of each value, in their order'),
  ...copiesReport,
  ...namingReport,
})
export type DagStoredAll = TypeOf<typeof storedAll>

const putOptions = {
  ...pinning,
  ...naming,
  pin: optional(flag('false stores only what is given, without copies, and fetches nothing; default: true')),
}

export const dagOperations = {
  put: operation({
    path: 'dag/put',
    summary: 'Store a value as DAG-CBOR, and pin it with everything that it links to',
    allows: 'write',
    positional: positional<[json: AsyncIterable<Uint8Array>]>({ json: bytes('the value as DAG-JSON') }),
    body: 'json',
    options: putOptions,
    result: stored,
  }),
  putAll: operation({
    path: 'dag/put-all',
    summary: 'Store many values as DAG-CBOR, and pin them under one root with everything that they link to',
    allows: 'write',
    positional: positional<[lines: AsyncIterable<Uint8Array>]>({ lines: bytes('one DAG-JSON value on each line') }),
    body: 'lines',
    options: putOptions,
    result: storedAll,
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

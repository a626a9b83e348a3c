// Operations on public content: fixed DAGs that the cluster pins, and that members serve to the open network.
import { unconfirmed } from './confirmation.ts'
import { byRef } from './content.ts'
import { byRefOrPath, contents, cwd, hidden, linked } from './contents.ts'
import { type OptionsOf, operation, positional } from './operation.ts'
import { type CidText, cidText, flag, list, object, optional, type TypeOf, text } from './schema.ts'

const published = object({
  cid: text(),
  ref: text('the published REF, as given'),
  since: text('ISO 8601'),
  servers: list(text(), 'the peer IDs of the members that serve it now'),
  addresses: list(text(), 'the multiaddrs of those members in the open network, with their public peer IDs'),
  gateways: optional(list(text(), 'the URLs at which the public gateways of those members listen')),
  contents: optional(contents),
  note: optional(text('why no member serves it, or why others may not find it')),
})
export type Published = TypeOf<typeof published>

/** The most REFs in one call of `publishAll`. */
export const publishedAtOnceMax = 10_000

const publishOutcome = object({
  ref: text('as given'),
  published: optional(published),
  error: optional(object({ code: text(), message: text() }, 'why this REF was not published')),
})
export type PublishOutcome = TypeOf<typeof publishOutcome>

const provided = object({
  cid: text(),
  announced: flag('always true; the operation fails otherwise'),
  note: optional(text('present if the record will not be renewed')),
})
export type Provided = TypeOf<typeof provided>

export const publishingOperations = {
  publish: operation({
    path: 'publish',
    summary: 'Pin the current CID of a REF, and serve it to the open network; those who fetch it can keep it for good',
    allows: 'manage',
    needs: 'member',
    positional: byRefOrPath,
    options: {
      cwd,
      hidden,
      linked,
      dryRun: optional(flag('publish nothing, and only return the CID and the `contents`')),
      ifCid: optional(cidText('refuse unless the content has this CID, such as that of a dry run')),
    },
    result: published,
  }),
  publishAll: operation({
    path: 'publish/all',
    summary: 'Publish many REFs, and give the outcome for each in their order; one that fails does not stop the others',
    allows: 'manage',
    needs: 'member',
    positional: positional<[refs: CidText[]]>({
      refs: list(cidText(), `at most ${publishedAtOnceMax} REFs or paths, as for \`publish\``),
    }),
    options: {
      cwd,
      hidden,
      linked,
      dryRun: optional(flag('publish nothing, and only return the CIDs and the `contents`')),
      ifCids: optional(list(cidText(), 'for each REF, the CID that its content must have')),
    },
    gives: 'many',
    result: publishOutcome,
  }),
  provide: operation({
    path: 'provide',
    summary:
      'Announce content in the open network, and wait until a DHT server or hub has the record; in a cluster, only published content',
    allows: 'write',
    needs: 'records',
    positional: byRef,
    result: provided,
  }),
  publishList: operation({
    path: 'publish/ls',
    summary: 'List the published content',
    allows: 'read',
    needs: 'member',
    gives: 'many',
    result: published,
  }),
  unpublish: operation({
    path: 'unpublish',
    summary: 'End a publication, which stays pinned; it then fails if another publication contains the content',
    allows: 'manage',
    needs: 'member',
    positional: positional<[cid: CidText]>({ cid: cidText() }),
    result: object({ cid: text(), note: optional(text('the members that may still serve it')), unconfirmed }),
  }),
}

export type PublishOptions = OptionsOf<typeof publishingOperations.publish>
export type PublishAllOptions = OptionsOf<typeof publishingOperations.publishAll>

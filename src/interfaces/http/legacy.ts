// Routes of earlier releases that are no longer operations of their own. They are served and documented like the others, but
// have no library method or command.
import type { Named } from '../../api/operation.ts'
import { operations } from '../../api/operations.ts'

export interface Route extends Named {
  /** Takes only bytes and always answers in NDJSON with status 200, reporting a failed operation in the last line. */
  readonly isLegacyStream?: boolean
}

export const legacyRoutes: readonly Route[] = [
  {
    name: ['add'],
    operation: { ...operations.add, path: 'add-stream', summary: "Add the request body as one file; prefer 'add'" },
    isLegacyStream: true,
  },
]

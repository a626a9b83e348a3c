// Routes that are kept for clients of earlier potluck versions. They are served and documented like the other routes,
// but have no library method or command.
import type { NamedOperation } from '../../api/operation.ts'
import { operations } from '../../api/operations.ts'

export interface Route extends NamedOperation {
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

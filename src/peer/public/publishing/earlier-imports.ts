// Tells the cluster of the unsent links of CARs that were imported while this peer was stopped, or no member.

import { logged } from '../../../base/failures.ts'
import type { Scope } from '../../../base/scope.ts'
import { shareUnsentLinks } from '../../ground/pins/pinning-deps.ts'
import type { Online } from '../../node/online.ts'
import type { ServingDeps } from './serving.ts'

export function shareEarlierImports({ lifecycle, pinning, operations, log }: ServingDeps, scope: Scope): void {
  const attach = ({ components }: Online): (() => void) => {
    const share = (): void => {
      if (!pinning().unsentLinks.hasUnshared) return

      const work = (signal: AbortSignal): Promise<void> => shareUnsentLinks({ ...pinning(), components }, { signal })
      operations.run({}, work).catch(logged(log, 'tell the cluster what imports only link to'))
    }

    share()
    return components.members.onChange(({ view: hasMemberListChanged }) => hasMemberListChanged && share())
  }
  scope.defer(lifecycle.follow(attach))
}

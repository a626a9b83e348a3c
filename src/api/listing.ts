// The option that all listings of the cluster share.
import { flag, optional } from './schema.ts'

export const allowPartial = {
  partial: optional(
    flag('accept an incomplete list; otherwise it ends with an error after the entries that were found'),
  ),
}

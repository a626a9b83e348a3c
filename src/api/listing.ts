// The declarations that listings share: how a caller accepts an incomplete list, and how a result says that it is one.
import { flag, optional, text } from './schema.ts'

export const incomplete = optional(text('why files may be missing, as during the first scan'))

export const allowPartial = {
  partial: optional(
    flag('accept an incomplete list; otherwise it ends with an error after the entries that were found'),
  ),
}

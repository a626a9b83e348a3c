// Advice about recovery keys and recovery kits: which command prints each key, and which accepts it.

export const useFolderKey = "use it with 'potluck folder recover KEY PATH --from ADDRESS'"

export const printKitKey = "'potluck kit create' prints it"

export const useKitKey = "use it with 'potluck kit restore KEY DIR'"

export const printFolderKey = "'potluck folder key NAME' prints it"

export const rescueLocked =
  "For locked data, run 'potluck config lock.rescue true' on the machine that stores it, and add --at"

// Advice about a cluster's members: their roles, software versions and capacity, and how to remove them.

export const offerSpace = "add a machine with 'potluck invite', or run 'potluck config capacity 10GB' on a member"

export const findAdmins = "'potluck members' shows the admins"

export const leaveOrForgetElsewhere = "run 'potluck leave' here, or 'potluck forget MACHINE' on another machine"

export const list = "'potluck members' lists the members"

export const forgetLost = "remove lost machines with 'potluck forget MACHINE'"

export const leave = "'potluck leave' leaves the cluster"

export const addAdminFirst = "make another machine an admin first with 'potluck role MACHINE admin'"

export function upgradeOrForget(outdatedCount: number): string {
  return `upgrade and start ${outdatedCount === 1 ? 'it' : 'them'}, or run 'potluck forget MACHINE' for a machine that is gone`
}

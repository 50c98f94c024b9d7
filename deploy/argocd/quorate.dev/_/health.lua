-- Tells Argo CD the health of an AvailabilityGroup, a Backup, a Failover or a RollingUpgrade.
local conditions = {}
for _, condition in ipairs((obj.status or {}).conditions or {}) do
  conditions[condition.type] = condition
end
local function holds(kind)
  return conditions[kind] ~= nil and conditions[kind].status == "True"
end
local ready = conditions.Ready or {}
local waits = ready.reason == "AwaitingApproval" or ready.reason == "ReadOnly" or ready.reason == "Hibernated"
  or ready.reason == "Importing"
local health = "Progressing"
if holds("FailoverBlocked") then
  health = "Degraded"
elseif obj.spec.paused or waits then
  health = "Suspended"
elseif ready.observedGeneration ~= obj.metadata.generation then
  return {status = health, message = "Quorate has not reconciled this generation yet"}
elseif holds("Stalled") then
  health = "Degraded"
elseif holds("Ready") then
  health = "Healthy"
end
return {status = health, message = ready.message or ""}

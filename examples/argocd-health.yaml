# This patch teaches Argo CD the health of a RaftCluster:
#   kubectl patch configmap argocd-cm -n argocd --patch-file examples/argocd-health.yaml
data:
  resource.customizations.health.raftbase.io_RaftCluster: |
    local status = obj.status or {}
    if status.observedGeneration ~= obj.metadata.generation then
      return { status = "Progressing", message = "The operator has not seen this spec yet." }
    end
    local stuck = { Rejected = true, Stalled = true, RolloutPaused = true, RolledBack = true }
    local ready = {}
    for _, condition in ipairs(status.conditions or {}) do
      if condition.type == "Ready" then
        ready = condition
      elseif (condition.type == "Progressing" or condition.type == "UpToDate") and stuck[condition.reason] then
        return { status = "Degraded", message = condition.message }
      end
    end
    local health = "Progressing"
    if status.phase == "Paused" or status.phase == "Hibernated" then
      health = "Suspended"
    elseif ready.status == "True" then
      health = "Healthy"
    elseif ready.reason == "ApplicationStarting" then
      health = "Progressing"
    elseif status.phase == "Failed" or status.phase == "NoQuorum" or status.phase == "Degraded" then
      health = "Degraded"
    end
    return { status = health, message = ready.message }

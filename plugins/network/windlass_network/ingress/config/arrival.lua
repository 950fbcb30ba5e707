-- Runs first for every request. It stands in for `$request_id` and `if (!-f ...)`, which together cost nginx a fifth of
-- its CPU time: one calls OpenSSL, the other the kernel.

local tohex = require("bit").tohex

local MAX_AGE_SECONDS = 0.02
local IDS_PER_PREFIX = 0x10000
local prefix, count = "", IDS_PER_PREFIX
local is_current, checked_at = true, 0

-- Returns 32 hexadecimal digits, like `$request_id`. They are unique, but not secret.
local function next_id()
  if count == IDS_PER_PREFIX then
    prefix, count = ngx.var.request_id:sub(1, 28), 0
  end
  count = count + 1
  return prefix .. tohex(count, 4)
end

local function exists(path)
  local file = io.open(path)
  return file ~= nil and file:close()
end

-- Returns an id for the request, and sets `$is_draining` once the file of this configuration's revision is deleted.
package.loaded.arrive = function(revision_path)
  local now = ngx.now()
  if math.abs(now - checked_at) > MAX_AGE_SECONDS then
    is_current, checked_at = exists(revision_path), now
  end
  if not is_current then ngx.var.is_draining = "1" end
  return next_id()
end

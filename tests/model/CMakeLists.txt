# The Promela models, searched completely, and each again with one rule off: an entry per model, so that two run at once.
# Without spin (tools/setup installs it) they fail: a check that is silently left out is none.
foreach(model leases seals drift)
  vswim_test(model.${model} model ${PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/check_model.py ${model})
endforeach()

# shellcheck shell=bash
# Prepares Terraform in the current directory, and defines `says`.
cat >terraform.rc <<TEXT
provider_installation {
  filesystem_mirror {
    path = "${TERRAFORM_PROVIDERS:?must name a mirror of the AWS provider}"
  }
}
TEXT
export TF_CLI_CONFIG_FILE=$PWD/terraform.rc CHECKPOINT_DISABLE=1 TF_IN_AUTOMATION=1 TF_CLI_ARGS=-no-color

# says TEXT COMMAND...
says() {
    local text=$1 output status=0
    shift
    output=$("$@" 2>&1) || status=$?
    if [ $status -ne 0 ] || ! grep -qF -- "$text" <<<"$output"; then
        printf '%s\n"%s" ended with %s and did not say "%s"\n' "$output" "$*" $status "$text" >&2
        exit 1
    fi
    echo "$text"
}

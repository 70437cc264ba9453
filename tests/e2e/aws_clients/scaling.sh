#!/bin/bash
# What AWS's tools do in the tests of scaling, to the service `web`.
#
#   scaling.sh policies        2 to 10 tasks: out at CPU > 70 % for 2 minutes, in at CPU < 30 % for 5 minutes
#   scaling.sh curve           the CPU of the last quarter of an hour, with the scaling activities
#   scaling.sh apply|destroy   scaling.tf
set -euo pipefail
own=$(dirname "$(realpath "$0")")
export AWS_EC2_METADATA_DISABLED=true CHECKPOINT_DISABLE=1 TF_IN_AUTOMATION=1 TF_CLI_ARGS=-no-color
aws=(aws --endpoint-url "$AWS_ENDPOINT_URL" --output text)
cpu=(--namespace AWS/ECS --metric-name CPUUtilization --dimensions "Name=ClusterName,Value=default" "Name=ServiceName,Value=web")

scaling() {
    "${aws[@]}" application-autoscaling "$@" --service-namespace ecs --scalable-dimension ecs:service:DesiredCount \
        --resource-id service/default/web
}

# policy NAME STEP COMPARISON THRESHOLD MINUTES
policy() {
    local arn
    arn=$(scaling put-scaling-policy --policy-name "$1" --policy-type StepScaling --query PolicyARN \
        --step-scaling-policy-configuration "AdjustmentType=ChangeInCapacity,Cooldown=60,StepAdjustments=[{$2}]")
    "${aws[@]}" cloudwatch put-metric-alarm --alarm-name "web-$1" "${cpu[@]}" --statistic Average --period 60 \
        --comparison-operator "$3" --threshold "$4" --evaluation-periods "$5" --alarm-actions "$arn"
    [ "$(scaling describe-scaling-policies --policy-names "$1" --query 'ScalingPolicies[].Alarms[].AlarmName')" = "web-$1" ]
}

# Begins each line with the time of day; versions of the AWS CLI differ in how they print a time.
timed() {
    local time rest
    while read -r time rest; do
        [[ $time == *T* ]] || time=@$time
        echo "$(date -u -d "$time" '+%F %T')  $rest"
    done
}

case $1 in
policies)
    scaling register-scalable-target --min-capacity 2 --max-capacity 10
    policy out MetricIntervalLowerBound=0,ScalingAdjustment=1 GreaterThanThreshold 70 2
    policy in MetricIntervalUpperBound=0,ScalingAdjustment=-1 LessThanThreshold 30 5
    ;;
curve)
    {
        "${aws[@]}" cloudwatch get-metric-statistics "${cpu[@]}" --statistics Average --period 30 \
            --start-time "$(date -u -d '-15 min' +%FT%H:%M:00Z)" --end-time "$(date -u +%FT%TZ)" --query 'Datapoints[].[Timestamp,Average]' |
            awk '{ printf "%s CPU %3.0f %% ", $1, $2; for (bar = 4; bar <= $2; bar += 4) printf "#"; print "" }'
        scaling describe-scaling-activities --query 'ScalingActivities[].[StartTime,Description,Cause]'
    } | timed | sort
    ;;
apply)
    cp "$own/scaling.tf" .
    terraform init -plugin-dir "${TERRAFORM_PROVIDERS:?must name a mirror of the AWS provider}" >/dev/null
    terraform apply -auto-approve | tail -n 1
    ;;
destroy)
    terraform plan -detailed-exitcode | grep 'No changes'
    terraform destroy -auto-approve | tail -n 1
    ;;
esac
